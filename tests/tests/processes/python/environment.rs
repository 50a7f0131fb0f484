//! Virtual environments beside the programs under `target/`, and the wheel of `clients/python` that is installed in them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use tempfile::TempDir;
use ticketrail_tests::cluster::program::profile_folder;

use crate::examples::{root, run};

const TOOLS: &str = "tests/python/requirements.txt";

/// The Python that all tests share: it has the package, and the pinned gRPC and tools of `tests/python/requirements.txt`.
pub(crate) fn prepare() -> Result<PathBuf, String> {
    static PYTHON: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let prepare = || {
        let python = with_tools()?;
        install_wheel(&python)?;
        Ok(python)
    };
    PYTHON.get_or_init(prepare).clone()
}

/// The same, with mypy and with FastAPI and Jupyter for the examples. What these depend on is not pinned, so it is not for the gate.
pub(crate) fn with_frameworks() -> Result<PathBuf, String> {
    static PYTHON: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let prepare = || {
        let requirements = [
            read(TOOLS),
            read("examples/python/requirements.txt"),
            pinned(".ci/lint-requirements.txt", "mypy"),
            pinned("tests/amqp/requirements.txt", "pika"),
        ];
        let python = with_requirements("python-frameworks", "python3", &requirements.join("\n"))?;
        install_wheel(&python)?;
        Ok(python)
    };
    PYTHON.get_or_init(prepare).clone()
}

/// A Python with the package, pytest, and the oldest releases that the package asks for.
pub(super) fn oldest() -> Result<PathBuf, String> {
    static PYTHON: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let prepare = || {
        let pytest = pinned(TOOLS, "pytest");
        let requirements = format!("{}\n{pytest}\n", lower_bounds().join("\n"));
        let python = with_requirements("python-oldest", oldest_interpreter()?, &requirements)?;
        install_wheel(&python)?;
        Ok(python)
    };
    PYTHON.get_or_init(prepare).clone()
}

/// The oldest release of each dependency that `pyproject.toml` allows, as `name==version`.
pub(super) fn lower_bounds() -> Vec<String> {
    let project = read("clients/python/pyproject.toml");
    let listed = project
        .lines()
        .find(|line| line.starts_with("dependencies"));
    let ranges = listed.unwrap().split('"').skip(1).step_by(2);
    let bounds = ranges.map(|range| range.split(',').next().unwrap().replace(">=", "=="));
    bounds.collect()
}

/// A folder for `PYTHONPATH` with stubs of the pinned `grpcio-tools`. They hide the installed package.
pub(crate) fn generated(python: &Path) -> &'static Path {
    static FOLDER: OnceLock<PathBuf> = OnceLock::new();
    FOLDER.get_or_init(|| {
        let folder = profile_folder().join("python/stubs");
        generate(python, &root().join("proto"), &folder);
        fs::write(folder.join("ticketrail/__init__.py"), "").unwrap();
        folder
    })
}

/// Writes the stubs of the public protos below one folder into another.
pub(crate) fn generate(python: &Path, protos: &Path, folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    let files = fs::read_dir(protos.join("ticketrail/v1")).unwrap();
    let mut protoc = Command::new(python);
    protoc
        .args(["-m", "grpc_tools.protoc", "-I"])
        .arg(protos)
        .args(["--python_out=.", "--grpc_python_out=."])
        .args(files.map(|file| file.unwrap().path()));
    run(protoc.current_dir(folder)).unwrap();
}

/// The Python of an environment with what a file of the sources lists.
pub(crate) fn environment(name: &str, requirements: &str) -> PathBuf {
    let python = with_requirements(name, "python3", &read(requirements));
    python.unwrap_or_else(|why| panic!("{requirements} cannot be installed: {why}"))
}

/// Makes an empty environment in a folder; says where its Python is.
pub(super) fn create(interpreter: &str, folder: &Path) -> Result<PathBuf, String> {
    let mut venv = Command::new(interpreter);
    run(venv.args(["-m", "venv", "--clear"]).arg(folder))
        .map_err(|why| format!("{why}\ninstall Python 3.11 with venv: python3 and python3-venv"))?;
    Ok(folder.join("bin/python"))
}

pub(super) fn pip(python: &Path, verb: &str) -> Command {
    let mut pip = Command::new(python);
    pip.args(["-m", "pip", "--quiet", verb]);
    pip
}

/// The wheel of the sources as they are, built once.
pub(super) fn wheel() -> Result<PathBuf, String> {
    static WHEEL: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let build = || {
        let built = TempDir::new_in(profile_folder()).unwrap();
        let mut build = pip(&with_tools()?, "wheel");
        build.args(["--no-deps", "--no-build-isolation", "--wheel-dir"]);
        run(build.arg(built.path()).arg(root().join("clients/python"))).unwrap();
        let file = fs::read_dir(built.path()).unwrap().next().unwrap().unwrap();
        let wheel = profile_folder().join("python").join(file.file_name());
        fs::rename(file.path(), &wheel).unwrap();
        Ok(wheel)
    };
    WHEEL.get_or_init(build).clone()
}

fn with_tools() -> Result<PathBuf, String> {
    static PYTHON: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let prepare = || with_requirements("python", "python3", &read(TOOLS));
    PYTHON.get_or_init(prepare).clone()
}

/// Old releases of gRPC have no wheels for newer ones.
fn oldest_interpreter() -> Result<&'static str, String> {
    let fits = "import sys; sys.exit(not (3, 10) <= sys.version_info < (3, 12))";
    let mut names = ["python3.10", "python3.11", "python3"].into_iter();
    let found = names.find(|name| run(Command::new(name).args(["-c", fits])).is_ok());
    found.ok_or_else(|| "there is no Python 3.10 or 3.11".to_owned())
}

/// Keeps the environment of an earlier run if that has the same requirements.
fn with_requirements(name: &str, interpreter: &str, requirements: &str) -> Result<PathBuf, String> {
    let home = profile_folder().join(name);
    let (venv, installed) = (home.join("venv"), home.join("installed.txt"));
    if fs::read_to_string(&installed).is_ok_and(|installed| installed == requirements) {
        return Ok(venv.join("bin/python"));
    }
    let _ = fs::remove_file(&installed);
    let python = create(interpreter, &venv)?;
    let wanted = home.join("wanted.txt");
    fs::write(&wanted, requirements).unwrap();
    // Most of their modules are never imported.
    let mut install = pip(&python, "install");
    run(install.args(["--no-compile", "-r"]).arg(&wanted))?;
    fs::rename(wanted, installed).unwrap();
    Ok(python)
}

/// Without an index, so pip fails if the wheel does not allow the gRPC and protobuf that are there.
fn install_wheel(python: &Path) -> Result<(), String> {
    let (wheel, installed) = (wheel()?, python.with_file_name("installed.whl"));
    if fs::read(&installed).ok() != Some(fs::read(&wheel).unwrap()) {
        let _ = fs::remove_file(&installed);
        run(pip(python, "uninstall").args(["--yes", "ticketrail"])).unwrap();
        let mut install = pip(python, "install");
        install.arg("--no-index").env_remove("PIP_FIND_LINKS");
        run(install.arg(&wheel)).unwrap();
        fs::copy(wheel, installed).unwrap();
    }
    Ok(())
}

/// The line `name==version` of a list of requirements.
fn pinned(list: &str, name: &str) -> String {
    let (list, start) = (read(list), format!("{name}=="));
    let line = list.lines().find(|line| line.starts_with(&start));
    line.unwrap().to_owned()
}

fn read(source: &str) -> String {
    fs::read_to_string(root().join(source)).unwrap()
}
