//! The third-party code in the binary, as a CycloneDX SBOM and as licence notices.
//!
//! Scanners that read `Cargo.lock` also list what only tests and other platforms use, and miss the console's packages.

use super::{Arch, Release, VERSION, files_in};
use crate::run::{cargo, output, root, run};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// How the names of licence files begin, in upper case.
const LICENCE_FILES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"];

struct Component {
    /// The type of its package URL.
    ecosystem: &'static str,
    name: String,
    version: String,
    /// An SPDX expression.
    licence: String,
    licence_files: Vec<PathBuf>,
}

/// Writes the SBOM and the notices among the artefacts. Returns the path of the notices.
pub(super) fn write(release: &Release, archs: &[Arch]) -> Result<PathBuf> {
    let mut components = crates(archs)?;
    components.extend(console_packages(release)?);
    components.extend(runtime(release)?);
    fs::write(
        release.artefact("sbom.cdx.json"),
        format!("{:#}\n", sbom(&components)),
    )?;
    let path = release.artefact("notices.txt");
    fs::write(&path, notices(&components)?)?;
    Ok(path)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn crates(archs: &[Arch]) -> Result<Vec<Component>> {
    let mut tree = cargo("tree --quiet --locked --package gracchus-cli --edges normal,no-proc-macro");
    tree.args(["--prefix", "none", "--no-dedupe"]);
    let tree = output(tree.args(archs.iter().map(|arch| format!("--target={}", arch.target()))))?;
    let linked: BTreeSet<&str> = tree.lines().collect();
    let metadata: Value = serde_json::from_str(&output(&mut cargo("metadata --locked --format-version 1"))?)?;
    let mut components = Vec::new();
    for package in metadata["packages"]
        .as_array()
        .context("cargo lists no packages")?
    {
        let (name, version) = (text(&package["name"]), text(&package["version"]));
        // Our own crates are followed by their path, so they do not match.
        if linked.contains(format!("{name} v{version}").as_str()) {
            components.push(Component {
                ecosystem: "cargo",
                name,
                version,
                // Older manifests have a slash for OR.
                licence: text(&package["license"]).replace(" / ", "/").replace('/', " OR "),
                licence_files: licence_files(
                    &Path::new(&text(&package["manifest_path"])).with_file_name(""),
                )?,
            });
        }
    }
    Ok(components)
}

/// Those that are bundled into the console's pages.
fn console_packages(release: &Release) -> Result<Vec<Component>> {
    let console = root().join("console");
    // Packages of an earlier lockfile would supply the licences of other versions.
    run(release
        .tool("npm")?
        .args(["ci", "--no-audit", "--no-fund"])
        .current_dir(&console))?;
    let lock: Value = serde_json::from_slice(&fs::read(console.join("package-lock.json"))?)?;
    let mut components = Vec::new();
    for (path, package) in lock["packages"].as_object().context("npm lists no packages")? {
        if let Some((_, name)) = path.rsplit_once("node_modules/")
            && package["dev"] != true
        {
            components.push(Component {
                ecosystem: "npm",
                name: name.to_owned(),
                version: text(&package["version"]),
                licence: text(&package["license"]),
                licence_files: licence_files(&console.join(path))?,
            });
        }
    }
    Ok(components)
}

/// What the toolchains link in. Zig's copies of the C libraries have its version.
fn runtime(release: &Release) -> Result<Vec<Component>> {
    let rustc = output(release.tool("rustc")?.arg("--version"))?;
    let zig_version = output(release.tool("python-zig")?.arg("version"))?;
    let locate = "import ziglang; print(ziglang.__path__[0], end='')";
    let zig = PathBuf::from(output(release.tool("python")?.args(["-c", locate]))?);
    let component = |name: &str, version: &str, licence: &str, file: PathBuf| Component {
        ecosystem: "generic",
        name: name.to_owned(),
        version: version.trim().to_owned(),
        licence: licence.to_owned(),
        licence_files: vec![file],
    };
    let rust_version = rustc.split(' ').nth(1).context("rustc names no version")?;
    let rust_licence = release.tools.join("rust/share/doc/rust/licenses/MIT.txt");
    let (musl, unwind) = ("lib/libc/musl/COPYRIGHT", "lib/libunwind/LICENSE.TXT");
    Ok(vec![
        component("rust-std", rust_version, "MIT OR Apache-2.0", rust_licence),
        component("zig-runtime", &zig_version, "MIT", zig.join("LICENSE")),
        component("zig-musl", &zig_version, "MIT", zig.join(musl)),
        component(
            "zig-libunwind",
            &zig_version,
            "Apache-2.0 WITH LLVM-exception",
            zig.join(unwind),
        ),
    ])
}

/// Also those in subdirectories, where a crate keeps the C library that it compiles.
fn licence_files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in files_in(directory)? {
        let name = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .to_uppercase();
        if path.is_dir() {
            found.extend(licence_files(&path)?);
        } else if LICENCE_FILES.iter().any(|start| name.starts_with(start)) {
            found.push(path);
        }
    }
    Ok(found)
}

fn sbom(components: &[Component]) -> Value {
    let entry = |it: &Component| {
        let [name, version] = [&it.name, &it.version].map(|it| it.replace('@', "%40").replace('+', "%2B"));
        json!({
            "type": "library",
            "name": it.name,
            "version": it.version,
            "purl": format!("pkg:{}/{name}@{version}", it.ecosystem),
            "licenses": [{"expression": it.licence}],
        })
    };
    json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "name": "gracchus", "version": VERSION}},
        "components": components.iter().map(entry).collect::<Vec<_>>(),
    })
}

/// Every component with its licence, and then each distinct text once.
fn notices(components: &[Component]) -> Result<String> {
    let mut page = format!("Gracchus {VERSION} contains this third-party software:\n\n");
    let mut users: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for it in components {
        page += &format!("{} {}: {}\n", it.name, it.version, it.licence);
        for file in &it.licence_files {
            let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
            let licence = String::from_utf8_lossy(&bytes).replace("\r\n", "\n");
            users
                .entry(licence.trim().to_owned())
                .or_default()
                .insert(&it.name);
        }
    }
    for (licence, names) in users {
        let names = Vec::from_iter(names).join(", ");
        page += &format!("\n{}\nFrom {names}:\n\n{licence}\n", "=".repeat(80));
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(directory: &Path, name: &str, files: &[(&str, &str)]) -> Component {
        for (file, content) in files {
            let path = directory.join(name).join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        Component {
            ecosystem: "npm",
            name: name.to_owned(),
            version: "1.0.0+c".to_owned(),
            licence: "MIT".to_owned(),
            licence_files: licence_files(&directory.join(name)).unwrap(),
        }
    }

    #[test]
    fn a_licence_text_appears_once_with_all_its_packages() {
        let directory = tempfile::tempdir().unwrap();
        let components = [
            package(
                directory.path(),
                "@a/b",
                &[("license.md", "same\r\n"), ("index.js", "code")],
            ),
            package(
                directory.path(),
                "c",
                &[("LICENSE", "same\n"), ("vendor/COPYING", "bundled")],
            ),
        ];
        let page = notices(&components).unwrap();
        assert!(page.contains("From @a/b, c:\n\nsame\n") && page.contains("From c:\n\nbundled\n"));
        assert_eq!((page.matches("same").count(), page.contains("code")), (1, false));
        assert_eq!(
            sbom(&components)["components"][0]["purl"],
            "pkg:npm/%40a/b@1.0.0%2Bc"
        );
    }
}
