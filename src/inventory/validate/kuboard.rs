//! The Kuboard replicas: their number, URL and environment.

use super::{image, login};
use crate::inventory::model::{EnvValue, Inventory, Kuboard};
use crate::inventory::problem::Report;
use crate::inventory::read::key_of;
use crate::inventory::{UrlError, WebUrl, scalar};
use crate::language::{choose, tr};
use crate::secret::{has_secret_address, names_secret};

/// Environment variables that kuboard-ha sets, with what to do instead.
const OWNED: &[(&str, &str)] = &[
    ("KUBOARD_ENDPOINT", "write `kuboard.url`"),
    ("KUBOARD_ENDPOINT_PROTOCOL", "write `kuboard.url`"),
    ("KUBOARD_SSO_CLIENT_SECRET", "remove it: one secret is generated for all replicas"),
    ("KUBOARD_ADMIN_DERAULT_PASSWORD", "write `kuboard.admin_password`"),
    ("KUBOARD_ADMIN_DEFAULT_PASSWORD", "write `kuboard.admin_password`"),
    ("KUBOARD_ETCD_ENDPOINTS", "remove it: it is derived from `etcd.hosts`"),
    ("KUBOARD_QUEST_DB_URI", "remove it: it is derived from `questdb`"),
    ("KUBOARD_DISABLE_AUDIT", "write `kuboard.audit`"),
    ("KUBOARD_AGENT_ENDPOINT", "remove it: it is derived from `kuboard.hosts` and their `agent_address`"),
    ("KUBOARD_AGENT_SERVER_TCP_PORT", "write `kuboard.agent_port`"),
    ("KUBOARD_AGENT_SERVER_UDP_PORT", "remove it: the replicas accept agents only over TCP"),
    ("KUBOARD_AGENT_KEY", "remove it: one key is generated for all replicas"),
    ("KUBOARD_SERVER_NODE_PORT", "remove it: with it, Kuboard assumes that it runs inside Kubernetes"),
    ("KUBOARD_TLS_CERT", "write `load_balancer.tls`"),
    ("KUBOARD_TLS_KEY", "write `load_balancer.tls`"),
    ("KUBOARD_TLS_AUTOCERT", "write `load_balancer.tls`"),
    ("KUBOARD_TLS_DOMAIN", "write `load_balancer.tls`"),
    ("ETCD_CLIENT_PORT", "write `etcd.client_port`"),
    ("ETCD_PEER_PORT", "write `etcd.peer_port`"),
];

/// The ports above 1023 that Chrome or Firefox refuse to open.
const BLOCKED_PORTS: [u16; 19] = [
    1719, 1720, 1723, 2049, 3659, 4045, 4190, 5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679,
    6697, 10080,
];

/// Whether kuboard-ha sets this environment variable of Kuboard itself.
pub fn is_owned_variable(name: &str) -> bool {
    OWNED.iter().any(|(owned, _)| *owned == name)
}

pub(super) fn check(inventory: &Inventory, report: &Report) {
    let kuboard = &inventory.kuboard;
    replicas(inventory, report);
    image::check(&kuboard.image, report);
    url(inventory, report);
    env(kuboard, report);
    login::check(&kuboard.env, report);
    login::check_callback(kuboard, report);
}

fn replicas(inventory: &Inventory, report: &Report) {
    match inventory.kuboard.hosts.len() {
        0 => report.problem("kuboard/hosts", choose("kuboard.hosts is empty", "kuboard.hosts 为空"), choose("list 2 or more hosts, and add a `load_balancer`", "请列出至少 2 台主机，并添加 `load_balancer`")),
        1 => report.advise(
            "kuboard/hosts",
            "kuboard.single-replica",
            choose("only one Kuboard replica: Kuboard is down while this host is down", "只有一个 Kuboard 副本：这台主机宕机时 Kuboard 不可用"),
            choose("use 2 replicas and a `load_balancer` to survive the loss of one", "使用 2 个副本和 `load_balancer` 可容忍 1 个故障"),
        ),
        count if inventory.load_balancer.is_none() => report.problem(
            "load_balancer",
            tr!("{count} replicas need a `load_balancer`", "{count} 个副本需要 `load_balancer`"),
            choose("write `load_balancer: { address: …, hosts: [...] }` for a managed balancer, or only `address` for your own", "由 kuboard-ha 管理时写 `load_balancer: { address: …, hosts: [...] }`，自备负载均衡时只写 `address`"),
        ),
        _ => {}
    }
}

fn url(inventory: &Inventory, report: &Report) {
    let (path, url) = ("kuboard/url", inventory.kuboard.url.as_str());
    if report.is_set(path) {
        if let Some((message, hint)) = url_error(url) {
            report.problem(path, format!("kuboard.url: {message}"), hint);
            return;
        }

        let tls = inventory.load_balancer.as_ref().is_some_and(|balancer| balancer.tls.is_some());
        let managed = inventory.load_balancer.as_ref().is_some_and(|balancer| !balancer.hosts.is_empty());
        if url.starts_with("https://") && managed && !tls {
            report.advise(
                path,
                "kuboard.https-elsewhere",
                tr!(
                    "{url} uses https, but the managed balancer serves only http",
                    "{url} 使用 https，但负载均衡只提供 http"
                ),
                choose(
                    "add `load_balancer.tls`, unless another proxy in front of it terminates TLS",
                    "请添加 `load_balancer.tls`，除非前面另有代理终止 TLS",
                ),
            );
        }
    }

    port(inventory, report);
    if url.starts_with("http://") {
        // `tls` works only with a managed balancer.
        let way = match &inventory.load_balancer {
            Some(balancer) if !balancer.hosts.is_empty() => choose(
                "add `load_balancer.tls`, or terminate TLS in front",
                "请添加 `load_balancer.tls`，或在前端终止 TLS",
            ),
            Some(_) => choose(
                "terminate TLS in your balancer and set `kuboard.url` to https://…",
                "请在自备的负载均衡上终止 TLS，并把 `kuboard.url` 设为 https://…",
            ),
            None => choose(
                "terminate TLS in front of Kuboard and set `kuboard.url` to https://…",
                "请在 Kuboard 前端终止 TLS，并把 `kuboard.url` 设为 https://…",
            ),
        };
        report.advise(
            path,
            "kuboard.http-in-the-clear",
            tr!(
                "{url} is not encrypted: passwords and kubeconfigs cross the network as plain text",
                "{url} 没有加密：密码和 kubeconfig 以明文在网络上传输"
            ),
            tr!(
                "{way}; after a later change of the URL, agents need their YAML again",
                "{way}；以后再改 URL 时，agent 需要重新应用它们的 YAML"
            ),
        );
    }
}

fn port(inventory: &Inventory, report: &Report) {
    let (path, url) = ("kuboard/url", inventory.kuboard.url.as_str());
    let Ok(port) = WebUrl::parse(url).map(|url| url.port()) else { return };
    if BLOCKED_PORTS.contains(&port) {
        let message = tr!(
            "browsers refuse to open {url}, because they block port {port}",
            "浏览器禁止访问端口 {port}，所以打不开 {url}"
        );
        report.advise(
            path,
            "kuboard.url-blocked-port",
            message,
            choose("use another port, such as 80 or 8080", "请使用其他端口，例如 80 或 8080"),
        );
        return;
    }

    let (served, way) = match (&inventory.load_balancer, url.starts_with("https://")) {
        (None, false) => (
            inventory.kuboard.http_port,
            tr!("set `kuboard.http_port` to {port}", "请把 `kuboard.http_port` 设为 {port}"),
        ),
        (Some(balancer), false) if !balancer.hosts.is_empty() => (
            balancer.port,
            tr!("set `load_balancer.port` to {port}", "请把 `load_balancer.port` 设为 {port}"),
        ),
        (Some(balancer), true) if balancer.tls.is_some() => {
            (443, choose("remove the port from the URL", "请去掉 URL 中的端口").to_owned())
        }
        // The user's own balancer or proxy answers at the URL.
        _ => return,
    };

    if port != served {
        let message = tr!(
            "{url} uses port {port}, but Kuboard is served on port {served}",
            "{url} 使用端口 {port}，但 Kuboard 的服务端口是 {served}"
        );
        report.advise(
            path,
            "kuboard.url-port",
            message,
            tr!("{way}, unless a proxy in front forwards this port", "{way}，除非前面有代理转发这个端口"),
        );
    }
}

/// Says what is wrong with the URL, and what to write instead; `None` if Kuboard, browsers and agents can use it.
fn url_error(url: &str) -> Option<(String, String)> {
    // First, because the later messages repeat parts of the URL.
    if url.contains('@') {
        return Some((
            choose("it contains a login", "其中含有账号").to_owned(),
            choose("remove everything before the `@`", "请删除 `@` 之前的内容").to_owned(),
        ));
    }

    let parsed = match WebUrl::parse(url) {
        Ok(parsed) => parsed,
        Err(error) => return Some(invalid_url(url, error)),
    };

    let host = parsed.host;
    if parsed.rest.ends_with('/') {
        let bare = url.trim_end_matches('/');
        return Some((
            choose("Kuboard does not accept a `/` at the end", "Kuboard 不接受末尾的 `/`").to_owned(),
            tr!("write `{bare}`", "请写 `{bare}`"),
        ));
    }
    if !parsed.rest.is_empty() {
        return Some((
            choose(
                "it contains a path, but Kuboard works only at the root of a host name",
                "其中含有路径，但 Kuboard 只能运行在域名的根路径",
            )
            .to_owned(),
            choose("remove everything after the host name and port", "请删除主机名和端口之后的内容")
                .to_owned(),
        ));
    }

    let message = match parsed.address.and_then(scalar::unreachable_reason) {
        Some(why) => {
            tr!("other machines cannot reach `{host}`: it is {why}", "其他机器无法访问 `{host}`：它是{why}")
        }
        None if parsed.is_local() => {
            choose("other machines cannot reach `localhost`", "其他机器无法访问 `localhost`").to_owned()
        }
        None if host.contains('_') => tr!("`{host}` is not a valid host name", "`{host}` 不是有效的主机名"),
        None => return None,
    };
    Some((message, REACHABLE_HINT.to_owned()))
}

fn invalid_url(url: &str, error: UrlError<'_>) -> (String, String) {
    match error {
        UrlError::NoScheme | UrlError::Login => (
            tr!("`{url}` is not a URL", "`{url}` 不是 URL"),
            choose(
                "write it as in `https://kuboard.example.com`",
                "请写成 `https://kuboard.example.com` 的形式",
            )
            .to_owned(),
        ),
        UrlError::Scheme(scheme) => (
            tr!("`{scheme}` is not supported", "不支持 `{scheme}`"),
            choose("use http or https", "请使用 http 或 https").to_owned(),
        ),
        UrlError::Port(place) => {
            (format!("`{place}` has an invalid port"), "write a port from 1 to 65535".to_owned())
        }
        UrlError::Brackets(address) => (
            "an IPv6 address must be in brackets".to_owned(),
            tr!("write `{}`", "请写 `{}`", url.replacen(address, &format!("[{address}]"), 1)),
        ),
        UrlError::Unicode(host) | UrlError::Host(host) => {
            (tr!("`{host}` is not a valid host name", "`{host}` 不是有效的主机名"), REACHABLE_HINT.to_owned())
        }
    }
}

const REACHABLE_HINT: &str = "write the name or address at which browsers and agents reach Kuboard";

fn env(kuboard: &Kuboard, report: &Report) {
    for (name, value) in &kuboard.env {
        let path = format!("kuboard/env/{name}");
        if let Some((_, hint)) = OWNED.iter().find(|(owned, _)| owned == name) {
            report.problem(key_of(&path), format!("`{name}` cannot be set here"), *hint);
        } else if name.starts_with("DB_") || name.starts_with("KUBOARD_CACHE_") {
            let message = format!("`{name}` is a setting of Kuboard v4, but this is v3");
            report.problem(key_of(&path), message, "remove it: v3 stores its data in etcd");
        } else if let EnvValue::Text(text) = value {
            let upper = name.to_ascii_uppercase();
            let is_secret = upper.contains("PASSWORD") || upper.contains("SECRET");
            let may_be_secret = names_secret(name) || has_secret_address(text);

            if is_secret {
                report.problem_with_secret(
                    path,
                    tr!(
                        "{name} is a secret, which must not be in the inventory",
                        "{name} 是敏感信息，不能直接写在清单中"
                    ),
                    tr!(
                        "write where the value comes from: `{name}: {{ env: NAME }}` or `{{ file: PATH }}`",
                        "请写明值的来源：`{name}: {{ env: NAME }}` 或 `{{ file: PATH }}`"
                    ),
                );
            } else if may_be_secret && text != "quest" {
                report.advise(
                    &path,
                    "kuboard.plain-secret",
                    tr!(
                        "{name} looks like a secret, and everyone who reads the inventory sees it",
                        "{name} 看起来是密钥，而能读到清单的人都能看到它"
                    ),
                    tr!(
                        "write where the value comes from: `{name}: {{ env: NAME }}` or `{{ file: PATH }}`",
                        "请写明值的来源：`{name}: {{ env: NAME }}` 或 `{{ file: PATH }}`"
                    ),
                );
            } else if text == "quest" {
                // Elsewhere the word may be a name, but hardly in the environment.
                report.problem(
                    path,
                    format!("{name} is QuestDB's default password, which is public"),
                    "choose another value",
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_urls_for_browsers_and_agents_are_accepted() {
        for good in [
            "https://kuboard.example.com",
            "http://10.99.16.20:8080",
            "http://[fd00::1]",
            "http://[fd00::1]:8080",
            "http://kuboard",
            "http://kuboard:80",
        ] {
            assert_eq!(url_error(good), None, "{good}");
        }
        for bad in [
            "kuboard.example.com",
            "ftp://x",
            "https://x/",
            "https://x/kuboard",
            "http://localhost",
            "http://127.0.0.1",
            "http://0.0.0.0:80",
            "http://[::1]",
            "http://fd00::1",
            "http://a:b@x",
            "http://x:0",
            "http://x:y",
            "http://",
            "http://a:poison@x/",
            "http:/a:poison@x",
            "http://a b",
            "http://$(id)",
            "http://-x",
            "http://[[fd00::1]]",
            "http://10.0.0.256",
            "http://LOCALHOST",
        ] {
            let (what, hint) = url_error(bad).unwrap();
            assert!(!what.contains("poison") && !hint.contains("poison"), "{what}: {hint}");
        }
    }
}
