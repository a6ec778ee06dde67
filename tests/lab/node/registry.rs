//! A real registry with each fault of its TLS.

use serde_json::json;

use super::{MASTER, findings};
use crate::lab::Lab;
use crate::poll::until;

pub fn causes(lab: &Lab) {
    let address = lab.floating().replace(".20", ".50");
    lab.exec(MASTER, &format!("set -- {address}\n{}", include_str!("registry.sh")));

    for (port, code) in
        [("", "no-tls"), (":5000", "no-tls"), (":5001", "expired"), (":5002", "name"), (":5003", "tls")]
    {
        let (registry, code) = (format!("{address}{port}"), format!("docker.registry-{code}"));
        let image = format!("{registry}/kuboard:v3.5.2.9");
        lab.inventory.change(&json!({ "kuboard": { "image": image, "image_archive": null } }));
        let blockers = findings(lab, "blocked");
        assert!(!blockers.is_empty() && blockers.iter().all(|found| found["code"] == *code), "{blockers:#?}");
        let outcome = lab.run(&["up", "-o", "json"]).last_event();
        assert_eq!(outcome["failures"][0]["cause"]["code"], *code, "{outcome:#}");

        let hint: Vec<&str> = blockers[0]["hint"].as_str().unwrap().lines().collect();
        let cure = match port {
            "" | ":5000" => format!("echo '{{ {} }}' >/etc/docker/daemon.json && {}", hint[1], hint[3]),
            ":5003" => format!("install -D /root/registry/ca.crt /etc/docker/certs.d/{registry}/ca.crt"),
            _ => continue,
        };
        lab.exec(MASTER, &cure);
        until("Docker pulls the image", || lab.try_exec(MASTER, &format!("docker pull {image}")));
    }
}
