//! Every command in a message or in the manual follows the rule of `world::danger`. The plan cases check the hints that have several parts.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;
use world::danger::violations_without_inventory as violations;

fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let all = paths.flat_map(|path| if path.is_dir() { files(&path, ending) } else { vec![path] });
    all.filter(|path| path.extension().is_some_and(|found| found == ending)).collect()
}

#[test]
fn findings_and_causes_state_the_cost_of_their_commands() {
    // A comment or a character may have a single quotation mark.
    let token = Regex::new(r##"'\\?"'|//.*|r#"(?s:.*?)"#|"(?:[^"\\]|\\(?s:.))*""##).unwrap();

    let (mut hints, mut found) = (0, Vec::new());
    let is_for_tests =
        |path: &PathBuf| path.to_str().unwrap().contains("test") || path.ends_with("plan/samples.rs");
    for path in files(Path::new("src"), "rs").iter().filter(|path| !is_for_tests(path)) {
        let source = fs::read_to_string(path).unwrap();
        let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for literal in token.find_iter(code).filter(|token| token.as_str().contains(r"\n  ")) {
            let Ok(text) = syn::parse_str::<syn::LitStr>(literal.as_str()) else { continue };
            hints += 1;
            found.extend(violations(&text.value()).iter().map(|why| format!("{}: {why}", path.display())));
        }
    }
    assert!(hints > 300 && found.is_empty(), "of {hints} texts: {found:#?}");
}

#[test]
fn manual_states_the_cost_of_its_commands() {
    let fenced = Regex::new(r"(?s)```sh\n.*?```").unwrap();
    let mut found = Vec::new();
    for path in files(Path::new("docs"), "md") {
        // Prose that is indented continues an item of a list.
        let page = fs::read_to_string(&path).unwrap().replace("\n  ", "\n");
        let page = fenced.replace_all(&page, |block: &regex::Captures<'_>| block[0].replace('\n', "\n  "));
        found.extend(page.split("\n\n").flat_map(violations).map(|why| format!("{}: {why}", path.display())));
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn rule_refuses_only_what_is_dangerous() {
    for (text, is_refused) in [
        ("restart it:\n  systemctl restart docker", true),
        ("  systemctl restart docker\nthat restarts all containers", true),
        ("  # this interrupts all containers\n  systemctl restart docker", false),
        ("  mv /var/lib/etcd/member /root", true),
        ("  du -sh /var/lib/etcd", false),
        ("  sed -i s/a/b/ /etc/nftables.conf", true),
        ("  etcdctl alarm disarm", true),
        ("this cannot be undone:\n  kubectl delete namespace kuboard", true),
    ] {
        assert_eq!(!violations(text).is_empty(), is_refused, "{text}");
    }
}
