//! Files that grow, are half written, or come again: each line is published once, and each command that a refusal advises works.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::dev::Dev;

/// A part of the test `real_input_is_published_whole`, on its cluster.
pub(crate) fn each_line_is_published_once(dev: &Dev, folder: &Path) {
    dev.ok(&["namespace", "create", "my shop"]);
    half_a_line_is_corrected_once(&Import::new(dev, folder, "half"));
    a_line_too_long_to_be_shown_is_corrected_too(&Import::new(dev, folder, "long"));
    whole_lines_wait_for_their_end(&Import::new(dev, folder, "whole"));
    a_file_that_comes_again_has_its_ways_on(&Import::new(dev, folder, "again"));
}

/// A file, with a queue and a producer of the same name.
struct Import<'a> {
    dev: &'a Dev,
    name: &'a str,
    file: PathBuf,
}

impl<'a> Import<'a> {
    fn new(dev: &'a Dev, folder: &Path, name: &'a str) -> Self {
        dev.ok(&["--namespace", "my shop", "queue", "create", name]);
        let file = folder.join(format!("the {name} file's lines"));
        Self { dev, name, file }
    }

    fn words(&self, more: &[&'a str]) -> Vec<&str> {
        let publish = ["publish", self.name, "--namespace", "my shop", "--lines"];
        let file = self.file.to_str().unwrap();
        [
            &publish[..],
            &["--file", file, "--idempotent", self.name],
            more,
        ]
        .concat()
    }

    fn stores(&self, text: impl AsRef<[u8]>, more: &[&'a str]) -> Value {
        fs::write(&self.file, text).unwrap();
        self.dev.json(&self.words(more)).remove(0)
    }

    fn refuses(&self, text: impl AsRef<[u8]>) -> String {
        fs::write(&self.file, text).unwrap();
        let (code, said) = self.dev.refused(&self.words(&[]));
        assert!(code == 1 && said.contains("SEQUENCE_REUSED"), "{said}");
        said
    }

    /// Runs the command below the line with these words in a shell, twice.
    fn paste(&self, refusal: &str, below: &str) {
        let mut lines = refusal.lines().skip_while(|line| !line.contains(below));
        let command = lines.nth(1).unwrap_or_else(|| panic!("{refusal}"));
        for _ in 0..2 {
            let mut shell = Command::new("sh");
            shell
                .args(["-c", command])
                .env("TICKETRAIL_ENDPOINTS", &self.dev.endpoints);
            let output = shell.output().unwrap();
            assert!(output.status.success(), "{command}: {output:?}");
        }
    }

    /// Takes what was published since the last time.
    fn bodies(&self) -> Vec<String> {
        let receive = [
            "--namespace",
            "my shop",
            "receive",
            self.name,
            "-n",
            "99",
            "--ack",
        ];
        let received = self.dev.json(&receive);
        let body = |message: &Value| message["body"].as_str().unwrap().to_owned();
        received.iter().map(body).collect()
    }
}

fn half_a_line_is_corrected_once(import: &Import) {
    // It ends in the middle of a character.
    assert_eq!(import.stores(b"one\nGr\xC3", &[])["stored"], 2);
    assert_eq!(import.bodies().len(), 2);
    // The line is not whole yet: there is nothing to do, and nothing is wrong.
    let waits = import.stores("one\nGrü", &["--whole-lines"]);
    assert!(
        waits["stored"] == 0 && waits["unfinished_line"] == 2,
        "{waits}"
    );

    let said = import.refuses("one\nGrüße\nthree\nfo");
    assert!(
        said.contains("stored: `Gr\\xc3`\n  now:    `Grüße`"),
        "{said}"
    );
    import.paste(&said, "publish it whole");
    assert_eq!(import.bodies(), ["Grüße", "three"]);
    // The first command works again, though line 2 is compared for as long as the name lasts.
    assert_eq!(import.stores("one\nGrüße\nthree\nfour\n", &[])["stored"], 1);
    assert_eq!(import.bodies(), ["four"]);

    // A correction excuses only its own text, and may be corrected in turn.
    let said = import.refuses("one\nGrüße!\nthree\nfour\n");
    import.paste(&said, "if it is a correction");
    assert_eq!(import.bodies(), ["Grüße!"]);
    let (code, said) = import.dev.refused(&import.words(&["--correct", "5"]));
    assert!(code == 1 && said.contains("has not stored"), "{said}");
}

fn a_line_too_long_to_be_shown_is_corrected_too(import: &Import) {
    // This is not the last line, so its prefixes are not tried.
    let line = "x".repeat(10_000);
    import.stores(format!("{}\ntwo\n", &line[..9_000]), &[]);
    import.bodies();
    let said = import.refuses(format!("{line}\ntwo\nthree\n"));
    assert!(said.len() < 2_000, "{said}");
    import.paste(&said, "if it is a correction");
    assert_eq!(import.bodies(), [line.as_str(), "three"]);
}

fn whole_lines_wait_for_their_end(import: &Import) {
    let units = "\u{FEFF}é\r\n🙂\r\n".encode_utf16();
    let saved: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    for length in 0..=saved.len() {
        import.stores(&saved[..length], &["--whole-lines"]);
    }
    assert_eq!(import.bodies(), ["é", "🙂"]);
}

fn a_file_that_comes_again_has_its_ways_on(import: &Import) {
    import.stores("a\nbb\nc\n", &[]);
    import.bodies();
    for half_copied in ["a\nbb\n", "a\nb"] {
        let said = import.refuses(half_copied);
        assert!(said.contains("again when it is complete"), "{said}");
    }
    let said = import.refuses("a\nB\nC\nd\n");
    assert!(!said.contains("--correct"), "{said}");
    import.paste(&said, "if only old messages were edited");
    assert_eq!(import.bodies(), ["d"]);
    // A repeated run suggests the same name.
    for _ in 0..2 {
        let said = import.refuses("x\ny\n");
        import.paste(&said, "if this is another input");
    }
    assert_eq!(import.bodies(), ["x", "y"]);
}
