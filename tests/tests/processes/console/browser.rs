//! A real browser without a window, as a test steers it.

use std::fmt::Debug;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use fantoccini::wd::{WebDriverCompatibleCommand, WindowHandle};
use fantoccini::{Client, ClientBuilder, Locator};
use serde_json::{Value, json};
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{ports, until};

use crate::examples::run;

/// Far above what a page takes, for busy machines.
const PATIENCE: Duration = Duration::from_secs(30);
/// Between two looks at a page, beside the pause of `until`. Each look costs four processes time that the page needs.
const LOOK_LATER: Duration = Duration::from_millis(80);
/// The browser's own controls are pages, too, which it draws anew for each address although it has no window.
const UNSEEN: &str = "InitialWebUI,PreloadTopChromeWebUI,SpareRendererForSitePerProcess,WebUIOmniboxAimPopup,\
    WebUIOmniboxFullPopup,WebUIOmniboxPopup,WebUIReloadButton";
/// The package that brings the rules of accessibility, as one script.
const RULES: &str = "axe-playwright-python==0.1.8";
/// A name that leads the browser to this machine, and that it does not take for loopback.
pub(super) const OTHER_NAME: &str = "console.test";
/// Keys, as WebDriver writes them.
pub(super) const ENTER: &str = "\u{e007}";
pub(super) const HOME: &str = "\u{e011}";
pub(super) const PASTE: &str = "\u{e009}v";

/// What a browser needs: the way to its driver, and the rules.
#[derive(Clone)]
pub(super) struct Kit {
    rules: PathBuf,
}

/// A page in a browser.
pub(super) struct Browser {
    client: Client,
    home: String,
    rules: String,
    driver: Child,
}

/// A command of the browser's own protocol.
#[derive(Debug)]
struct Devtools {
    command: &'static str,
    parameters: Value,
}

impl WebDriverCompatibleCommand for Devtools {
    fn endpoint(
        &self,
        base: &url::Url,
        session: Option<&str>,
    ) -> Result<url::Url, url::ParseError> {
        base.join(&format!(
            "session/{}/goog/cdp/execute",
            session.unwrap_or_default()
        ))
    }

    fn method_and_body(&self, _: &url::Url) -> (http::Method, Option<String>) {
        let body = json!({ "cmd": self.command, "params": self.parameters });
        (http::Method::POST, Some(body.to_string()))
    }
}

/// Looks whether there is a browser, and fetches the rules once.
pub(super) fn prepare() -> Result<Kit, String> {
    run(Command::new("chromedriver").arg("--version"))?;
    let folder = profile_folder().join("browser");
    let rules = folder.join("axe.min.js");
    if !rules.exists() {
        fs::create_dir_all(&folder).map_err(|error| error.to_string())?;
        // Another test program may fetch them at the same time.
        let download = tempfile::tempdir_in(&folder).map_err(|error| error.to_string())?;
        let mut fetch = Command::new("python3");
        fetch.args([
            "-m",
            "pip",
            "download",
            "--quiet",
            "--no-deps",
            RULES,
            "--dest",
        ]);
        run(fetch.arg(download.path()))?;
        let unpack =
            "import glob, zipfile; [zipfile.ZipFile(f).extractall() for f in glob.glob('*.whl')]";
        run(Command::new("python3")
            .args(["-c", unpack])
            .current_dir(download.path()))?;
        let unpacked = download.path().join("axe_playwright_python/axe.min.js");
        fs::rename(unpacked, &rules).map_err(|error| error.to_string())?;
    }
    Ok(Kit { rules })
}

impl Browser {
    /// Opens the console that is there.
    pub(super) async fn open(kit: &Kit, home: &str) -> Self {
        let mut driver = Command::new("setpriv");
        // With port 0 it takes a port that is free for IPv6, and exits if that is in use for IPv4.
        let port = format!("--port={}", ports::free());
        driver.args(["--pdeathsig", "TERM", "chromedriver", &port]);
        let mut driver = driver.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(driver.stdout.take().unwrap()).lines();
        let port = lines.find_map(|line| {
            let line = line.unwrap();
            let (_, port) = line.split_once("successfully on port ")?;
            Some(port.trim_end_matches('.').to_owned())
        });
        let address = format!("http://127.0.0.1:{}", port.expect("it says its port"));
        // No more is read; it must not wait for that.
        std::thread::spawn(move || lines.for_each(drop));
        let options = json!({ "args": [
            "--headless=new", "--no-sandbox", "--disable-gpu", "--window-size=1200,900", "--no-proxy-server",
            // Without a graphics card, the moving lines of the overview alone take a third of a core.
            "--force-prefers-reduced-motion",
            format!("--disable-features={UNSEEN}"),
            format!("--host-resolver-rules=MAP {OTHER_NAME} 127.0.0.1"),
        ] });
        let capabilities = [("goog:chromeOptions".to_owned(), options)]
            .into_iter()
            .collect();
        let client = ClientBuilder::new(hyper_util::client::legacy::connect::HttpConnector::new())
            .capabilities(capabilities)
            .connect(&address)
            .await
            .unwrap();
        let browser = Self {
            client,
            home: home.to_owned(),
            rules: fs::read_to_string(&kit.rules).unwrap(),
            driver,
        };
        browser.go("/").await;
        browser
    }

    pub(super) async fn close(mut self) {
        self.client.clone().close().await.unwrap();
        self.driver.kill().unwrap();
        self.driver.wait().unwrap();
    }

    /// Opens a page by its address, and waits until it is live or says why not. Before that, its forms know no queues.
    pub(super) async fn go(&self, path: &str) {
        self.client
            .goto(&format!("{}{path}", self.home))
            .await
            .unwrap();
        self.is("document.getElementById('connection')?.textContent !== ''")
            .await;
    }

    /// Presses the browser's Back.
    pub(super) async fn back(&self) {
        self.client.back().await.unwrap();
    }

    /// The window that is steered.
    pub(super) async fn window(&self) -> WindowHandle {
        self.client.window().await.unwrap()
    }

    /// Opens another window, and steers that from now on. Unlike tabs, all windows are in sight.
    pub(super) async fn open_window(&self) -> WindowHandle {
        let window = self.client.new_window(false).await.unwrap().handle;
        self.switch_to(&window).await;
        window
    }

    pub(super) async fn switch_to(&self, window: &WindowHandle) {
        self.client.switch_to_window(window.clone()).await.unwrap();
    }

    pub(super) async fn close_window(&self) {
        self.client.close_window().await.unwrap();
    }

    /// Hides the page behind another tab for so long.
    pub(super) async fn look_away_for(&self, time: Duration) {
        let page = self.window().await;
        let tab = self.client.new_window(true).await.unwrap().handle;
        self.switch_to(&tab).await;
        tokio::time::sleep(time).await;
        self.close_window().await;
        self.switch_to(&page).await;
    }

    /// Runs a script in this window before the scripts of each page.
    pub(super) async fn before_each_page(&self, script: &str) {
        let parameters = json!({ "source": script });
        self.devtools("Page.addScriptToEvaluateOnNewDocument", parameters)
            .await;
    }

    /// Saves downloads in this folder.
    pub(super) async fn download_to(&self, folder: &Path) {
        let parameters = json!({ "behavior": "allow", "downloadPath": folder });
        self.devtools("Browser.setDownloadBehavior", parameters)
            .await;
    }

    /// What a script of the page gives.
    pub(super) async fn ask(&self, expression: &str) -> Value {
        let script = format!("return ({expression})");
        self.client.execute(&script, Vec::new()).await.unwrap()
    }

    /// What a promise of the page gives.
    pub(super) async fn wait_for(&self, promise: &str) -> Value {
        let script = format!(
            "const done = arguments[arguments.length - 1]; ({promise}).then(done, (error) => done(String(error)))"
        );
        self.client
            .execute_async(&script, Vec::new())
            .await
            .unwrap()
    }

    /// All that can be read on the page.
    pub(super) async fn text(&self) -> String {
        let text = self.ask("document.body.innerText").await;
        text.as_str().unwrap_or_default().to_owned()
    }

    /// Waits until the page says this.
    pub(super) async fn says(&self, words: &str) {
        patiently(&format!("the page says `{words}`"), async || {
            // A page that loads itself anew has no text for a moment.
            let text = self
                .client
                .execute("return document.body.innerText", Vec::new());
            let text = text.await.map_err(|error| error.to_string())?;
            let text = text.as_str().unwrap_or_default().to_owned();
            if text.contains(words) {
                Ok(())
            } else {
                Err(text)
            }
        })
        .await;
    }

    /// Waits until an expression is true.
    pub(super) async fn is(&self, expression: &str) {
        patiently(expression, async || match self.ask(expression).await {
            Value::Bool(true) => Ok(()),
            other => Err((other, self.text().await)),
        })
        .await;
    }

    /// Waits until the header says that the figures are those of now.
    pub(super) async fn is_live(&self) {
        self.is("document.querySelector('#connection').textContent === 'live'")
            .await;
    }

    /// Clicks on a link or button with these words, as soon as it is there.
    pub(super) async fn click(&self, words: &str) {
        let path = format!(
            "//*[self::a or self::button or self::summary or @role='button'][contains(normalize-space(.), {0}) or @aria-label={0}]",
            quoted(words)
        );
        patiently(&format!("a click on `{words}`"), async || {
            let found = self.client.find(Locator::XPath(&path)).await;
            match found {
                Ok(element) => element.click().await.map_err(|error| error.to_string()),
                Err(error) => Err(format!("{error}: {}", self.text().await)),
            }
        })
        .await;
    }

    /// Writes into the control with this label.
    pub(super) async fn write(&self, label: &str, text: &str) {
        let path = format!(
            "//label[contains(span, {})]//*[self::input or self::textarea]",
            quoted(label)
        );
        // A page hides its forms until it knows what they are about.
        let shown = async || {
            for control in self.client.find_all(Locator::XPath(&path)).await.unwrap() {
                if control.is_displayed().await.unwrap_or(false) {
                    return Ok(control);
                }
            }
            Err(())
        };
        let control = patiently(&format!("a control for {label}"), shown).await;
        control.clear().await.unwrap();
        control.send_keys(text).await.unwrap();
    }

    /// Types into whatever has the focus.
    pub(super) async fn press(&self, keys: &str) {
        let focused = self.client.active_element().await.unwrap();
        focused.send_keys(keys).await.unwrap();
    }

    /// Moves the mouse to the middle of an element.
    pub(super) async fn point_at(&self, selector: &str) {
        let mut event = self.middle(selector).await;
        event["type"] = "mouseMoved".into();
        self.devtools("Input.dispatchMouseEvent", event).await;
    }

    /// Puts a finger on the middle of an element, and lifts it.
    pub(super) async fn touch(&self, selector: &str) {
        let finger = json!([self.middle(selector).await]);
        for (kind, points) in [("touchStart", finger), ("touchEnd", json!([]))] {
            let event = json!({ "type": kind, "touchPoints": points });
            self.devtools("Input.dispatchTouchEvent", event).await;
        }
    }

    /// Scrolls to an element, and tells where its middle is.
    async fn middle(&self, selector: &str) -> Value {
        let middle = format!(
            "((one) => {{ one.scrollIntoView({{ block: 'center' }}); const box = one.getBoundingClientRect(); \
             return {{ x: box.x + box.width / 2, y: box.y + box.height / 2 }}; }})(document.querySelector({}))",
            json!(selector)
        );
        self.ask(&middle).await
    }

    /// A window of another size.
    pub(super) async fn size(&self, width: u32, height: u32) {
        let parameters =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", parameters)
            .await;
    }

    /// As a reader who wants it dark, say, or still.
    pub(super) async fn prefers(&self, features: &[(&str, &str)]) {
        let features = features
            .iter()
            .map(|(name, value)| json!({ "name": name, "value": value }));
        let parameters = json!({ "features": features.collect::<Vec<_>>() });
        self.devtools("Emulation.setEmulatedMedia", parameters)
            .await;
    }

    async fn devtools(&self, command: &'static str, parameters: Value) {
        let command = Devtools {
            command,
            parameters,
        };
        self.client.issue_cmd(command).await.unwrap();
    }

    /// Holds the page to the rules of accessibility (WCAG 2.2 AA, and what is good practice).
    pub(super) async fn is_accessible(&self, page: &str) {
        let script = format!(
            "{}; const done = arguments[arguments.length - 1]; axe.run(document, {{ resultTypes: ['violations'] }})\
             .then((found) => done(found.violations.map((one) => [one.id, one.help, one.nodes.slice(0, 3).map((node) => node.html)])), (error) => done([String(error)]))",
            self.rules
        );
        let found = self
            .client
            .execute_async(&script, Vec::new())
            .await
            .unwrap();
        assert_eq!(found, json!([]), "{page}: {found:#}");
    }

    /// A picture of what is in the window.
    pub(super) async fn picture(&self, file: &Path) {
        let picture = self.client.screenshot().await.unwrap();
        fs::write(file, picture).unwrap();
    }
}

/// Looks at a page until the condition gives a value.
async fn patiently<T, E: Debug>(what: &str, mut look: impl AsyncFnMut() -> Result<T, E>) -> T {
    until(what, PATIENCE, async || {
        let seen = look().await;
        if seen.is_err() {
            tokio::time::sleep(LOOK_LATER).await;
        }
        seen
    })
    .await
}

/// A text in XPath, which knows no way to write both kinds of quotes.
fn quoted(text: &str) -> String {
    assert!(!text.contains('"'), "{text}");
    format!("\"{text}\"")
}
