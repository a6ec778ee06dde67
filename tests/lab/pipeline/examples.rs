//! The samples in `examples/ci`. `tofu` is real. The script lines for GitLab and GitHub run in plain shells.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::shell;
use crate::checks::login_works;
use crate::lab::Lab;

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples");
const PASSWORD: &str = "From-the-vault-7";

/// Outside the folder of the lab, which is removed with the machines.
fn folder() -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_TARGET_TMPDIR"), "/opentofu"))
}

fn pipeline(lab: &Lab, command: &str) {
    let variable =
        json!({ "name": "test-pipeline-examples", "subnet": lab.floating().replace(".20", ".0/24") });
    // The lab has its artefacts in the real cache.
    let cache = std::env::var("XDG_CACHE_HOME").unwrap_or_default();
    let script = format!(
        "export XDG_CACHE_HOME='{cache}' KUBOARD_HA_LAB_DIR=${{PWD%/*}} TF_VAR_lab='{variable}'
        export TF_CLI_ARGS=-no-color KUBOARD_ADMIN_PASSWORD={PASSWORD}
        cd '{}'; PATH=$PWD:{EXAMPLES}/lab:${{PROGRAM%/*}}:$PATH ./pipeline {command}",
        folder().display()
    );
    eprintln!("{}", shell(lab, &script, 0));
}

pub fn create(lab: &Lab) {
    let script = format!(
        "to='{}'; rm -rf \"$to\"; install -D -t \"$to\" {EXAMPLES}/ci/opentofu/{{main.tf,pipeline}}
        curl -sf --noproxy '*' http://{}/tofu.tar.gz | tar -xz -C \"$to\"",
        folder().display(),
        lab.mirror()
    );
    shell(lab, &script, 0);
    lab.remove_hosts();

    pipeline(lab, "create");
    pipeline(lab, "create");
    let variables = std::fs::read_to_string(folder().join("kuboard.env")).unwrap();
    login_works(variables.trim().strip_prefix("KUBOARD_URL=http://").unwrap(), 80);
    lab.exec("node-1", &format!("grep -q {PASSWORD} /etc/kuboard.env"));
}

pub fn destroy(lab: &Lab) {
    // It reads the keys of the replaced machines.
    pipeline(lab, "create");
    pipeline(lab, "destroy");
    assert!(lab.try_exec("node-1", "true").is_err() && !folder().join("kuboard.env").exists());
}

fn sample(name: &str) -> Value {
    serde_saphyr::from_str(&std::fs::read_to_string(format!("{EXAMPLES}/ci/{name}")).unwrap()).unwrap()
}

/// With file variables.
pub fn gitlab(lab: &Lab) {
    let sample = sample("gitlab-ci.yml");
    let job = |name: &str| {
        let lines = [&sample["default"]["before_script"], &sample[name]["script"]]
            .map(|lines| lines.as_array().unwrap());
        let lines: Vec<&str> = lines.into_iter().flatten().map(|line| line.as_str().unwrap()).collect();
        format!("SSH_PRIVATE_KEY=../id_ed25519 SSH_KNOWN_HOSTS=../known_hosts\n{}", lines.join("\n"))
    };
    replace(lab, "node-2", &job("check"), &job("up"), &[&job("replace"), &job("up")]);
}

/// With text variables, and a shell for each step.
pub fn github(lab: &Lab) {
    let sample = sample("github-actions.yml");
    let step = |name: &str| {
        let step = sample["jobs"]["kuboard"]["steps"]
            .as_array()
            .unwrap()
            .iter()
            .find(|step| step["name"] == name)
            .unwrap();
        format!("(set -a; . ./env; PATH=$(cat path):$PATH\n{}\n)\n", step["run"].as_str().unwrap())
    };
    let job = |name: &str| {
        format!(
            "SSH_PRIVATE_KEY=$(cat ../id_ed25519) SSH_KNOWN_HOSTS=$(cat ../known_hosts) RUNNER_TEMP=$PWD/temp
            GITHUB_ENV=env GITHUB_PATH=path GITHUB_STEP_SUMMARY=summary; : >env >path; trap '{}' EXIT\n{}",
            step("remove the key"),
            ["install", "ssh", name].map(step).concat()
        )
    };
    let up = |is_confirmed: bool| format!("REPLACE={is_confirmed}\n{}", job("up"));
    replace(lab, "node-3", &job("show the plan"), &up(false), &[&up(true)]);
}

/// The runner has no binary, no key and no known host, and its HOME is not that of /etc/passwd.
fn replace(lab: &Lab, host: &str, plan: &str, unconfirmed: &str, confirmed: &[&str]) {
    lab.hosts_do("rm", &[host]);
    lab.boot_all();
    shell(
        lab,
        "rm -rf job; mkdir -p job/dist; cd job; ln -s \"$PROGRAM\" dist; tar -czf dist.tar.gz dist",
        0,
    );
    let keyless = json!({ "ssh": { "config_file": null, "identity_file": null } });
    std::fs::write(
        lab.file("job/inventory.yaml"),
        world::changed_tree(&folder().join("inventory.yaml"), &keyless).to_string(),
    )
    .unwrap();
    let runner = format!(
        "cd job; echo \"root:x:0:0::$PWD/home:/bin/sh\" >passwd; mount --bind passwd /etc/passwd
        export HOME=$PWD/other PATH=/usr/bin:/bin KUBOARD_ADMIN_PASSWORD={PASSWORD}
        KUBOARD_HA_URL=file://$PWD/dist.tar.gz KUBOARD_HA_SHA256=$(sha256sum <dist.tar.gz | cut -c 1-64)"
    );

    assert!(shell(lab, &format!("{runner}\n{plan}"), 0).contains("--plan plan.json --yes"));
    shell(lab, &format!("{runner}\n{unconfirmed}"), 5);
    for job in confirmed {
        shell(lab, &format!("{runner}\n{job}"), 0);
    }
}
