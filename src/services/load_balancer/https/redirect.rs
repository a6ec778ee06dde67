//! The redirect of browsers to HTTPS with the generated certificate.
//!
//! Nobody has promised that Kuboard's login works at another scheme than that of `KUBOARD_ENDPOINT`. So the last jobs of a run begin a
//! login over HTTPS on each balancer, as their precondition, and only then turn the redirect on. They do so again after a change of the
//! image or its settings. If the precondition fails, the next observation finds the cause, and `planner::defaults` leaves the redirect out.

use std::collections::BTreeMap;

use crate::codes::Code;
use crate::digest::Sha256Digest;
use crate::facts::observe::requests::Probe;
use crate::facts::procedure::Procedure;
use crate::facts::records::manifest::{REDIRECT, file_entry};
use crate::facts::{Facts, HostFacts};
use crate::inventory::model::{EnvValue, LoadBalancer};
use crate::inventory::ports::HEALTH_PORT;
use crate::inventory::{GeneratedHttps, Inventory, RedirectObstacle};
use crate::language::{choose, tr};
use crate::limits;
use crate::plan::builder::{JobBuilder, PlanBuilder};
use crate::plan::goal::Goal;
use crate::plan::model::{Finding, Reason, Risk, Severity, UnitChange};
use crate::render::RenderError;
use crate::resource::HostName;
use crate::services::common::jobs::REDIRECT_JOB;
use crate::services::common::usage::{hosts_that_served, login_type};
use crate::services::load_balancer::component::{GENERATED_CERTIFICATE, HAPROXY_CFG};
use crate::services::load_balancer::config::files::Wanted;
use crate::services::load_balancer::config::strict_audit;
use crate::services::load_balancer::jobs::rollout::{STAGE, await_configuration};
use crate::services::load_balancer::{HAPROXY, UNNEEDED};

/// The value of the record until a login has begun over HTTPS.
const CONFIRMED: &str = "confirmed";

macro_rules! with_login {
    ($text:literal) => {
        concat!(include_str!("../../kuboard/observe/login.sh"), include_str!("https_login.sh"), $text)
    };
}

/// Whether the redirect could cut off users who work with Kuboard on these hosts today, and nobody has confirmed it yet.
pub(crate) fn needs_confirmation(inventory: &Inventory, facts: &Facts, goal: &Goal) -> bool {
    let adopts = *goal == Goal::Adopt || facts.reached().any(HostFacts::is_adopting);
    let has_users = adopts || !hosts_that_served(inventory, facts).is_empty();
    has_users && !facts.reached().any(|observed| observed.manifest.contains_key(REDIRECT))
}

/// Whether the redirect is in effect, and a balancer has seen a login begin over HTTPS.
pub(crate) fn is_on(balancer: &LoadBalancer, facts: &Facts) -> bool {
    let has_passed =
        |observed: &HostFacts| observed.manifest.get(REDIRECT).is_some_and(|value| value != CONFIRMED);
    balancer.generated_https == GeneratedHttps::Redirect && facts.reached().any(has_passed)
}

/// The value of the record after a login with these settings.
fn tested_settings(inventory: &Inventory, balancer: &LoadBalancer) -> String {
    let kuboard = &inventory.kuboard;
    // The source of a secret differs between the machines of two users.
    let env: BTreeMap<_, _> =
        kuboard.env.iter().filter(|(_, value)| matches!(value, EnvValue::Text(_))).collect();

    let settings = serde_json::json!([kuboard.image, env, kuboard.url, balancer.address]);
    Sha256Digest::of(settings.to_string().as_bytes()).short().to_owned()
}

fn procedure(
    name: &'static str,
    text: &'static str,
    inventory: &Inventory,
    balancer: &LoadBalancer,
) -> Procedure {
    let args = [
        ("health", HEALTH_PORT.to_string()),
        ("address", balancer.address.to_string()),
        ("port", balancer.port.to_string()),
        ("name", inventory.url_name().unwrap_or_default()),
        ("login", login_type(inventory).to_owned()),
        ("entry", REDIRECT.to_owned()),
        ("confirmed", CONFIRMED.to_owned()),
    ];
    Procedure::new(name, text, args)
}

/// Kuboard stores each login that begins, so this asks only while the redirect is confirmed and its test has not passed.
pub(crate) fn probe(inventory: &Inventory, balancer: &LoadBalancer) -> Probe {
    let condition = format!(
        "is_recorded '{}' && is_recorded '{REDIRECT}' && case $manifest in *'{REDIRECT} {}'*) false ;; esac",
        file_entry(GENERATED_CERTIFICATE),
        tested_settings(inventory, balancer)
    );
    let text = with_login!("https_login\necho \"$result\"\n");
    let procedure = procedure("balancer.https-probe", text, inventory, balancer);
    Probe { procedure: procedure.only_if(&condition), limit: Some(limits::CHECK), parse: read }
}

fn read(output: &str, observed: &mut HostFacts) {
    let answer = output.trim();
    let has_failed = !["", "yes", "idle"].contains(&answer);
    observed.network.failed_https_login = has_failed.then(|| answer.to_owned());
}

/// What the probe has found against the redirect.
pub(crate) fn observed_obstacle(balancer: &LoadBalancer, facts: &Facts) -> Option<RedirectObstacle> {
    balancer.hosts.iter().find_map(|host| {
        Some(match facts.host(host)?.network.failed_https_login.as_deref()? {
            "elsewhere" => RedirectObstacle::OtherAddress,
            answer => RedirectObstacle::Login(host.clone(), answer.to_owned()),
        })
    })
}

/// Adds the findings, and the jobs that record or forget the decision. They wait for nothing, so a run that is killed has recorded it.
pub(crate) fn prepare(builder: &mut PlanBuilder<'_>, balancer: &LoadBalancer) {
    let (inventory, facts) = (builder.inventory, builder.observed);
    if let Some(finding) = finding(inventory) {
        builder.find(finding);
    }

    let needs_confirmation = needs_confirmation(inventory, facts, builder.goal);
    for host in inventory.hosts.keys() {
        let is_recorded = facts.host(host).is_some_and(|observed| observed.manifest.contains_key(REDIRECT));
        let mut job = builder.job("balancer.decide-redirect", STAGE, host);
        match balancer.generated_https {
            GeneratedHttps::Off => {
                job.forget(REDIRECT, Reason::Needed(UNNEEDED.into()));
            }
            GeneratedHttps::Redirect | GeneratedHttps::NoRedirect(RedirectObstacle::Rules(_))
                if !is_recorded && balancer.hosts.contains(host) =>
            {
                record_decision(&mut job, needs_confirmation);
            }
            _ => {}
        }
        job.done();
    }
}

/// A new cluster records it even while a firewall is in the way, so that opening the port is enough.
fn record_decision(job: &mut JobBuilder<'_, '_>, needs_confirmation: bool) {
    let inventory = job.inventory();
    if !needs_confirmation {
        job.record(REDIRECT, CONFIRMED);
    } else if *inventory.generated_https() == GeneratedHttps::Redirect && job.record(REDIRECT, CONFIRMED) {
        job.replaces(Reason::Needed(tr!(
            "browsers will be redirected to {}, so users must be able to reach port 443",
            "浏览器将被重定向到 {}，所以用户必须能访问 443 端口",
            inventory.browser_url()
        )));
    }
}

/// Adds the jobs that test a login and then turn the redirect on. Call it after all other jobs: a reload of HAProxy would end a drain.
pub(crate) fn turn_on(builder: &mut PlanBuilder<'_>) {
    let inventory = builder.inventory;
    let Some(balancer) = &inventory.load_balancer else { return };
    // Behind an obstacle, the replicas may keep their old settings.
    let can_test = !builder.has_obstacles() && !strict_audit::is_refusal_expected(builder);
    if balancer.generated_https != GeneratedHttps::Redirect || !can_test {
        return;
    }

    let settings = tested_settings(inventory, balancer);
    let untested = |host: &&HostName| {
        builder.predicted(host).is_some_and(|predicted| {
            [HAPROXY_CFG, GENERATED_CERTIFICATE].iter().all(|path| predicted.has_written(path))
                && predicted.manifest.get(REDIRECT) != Some(&settings)
        })
    };
    let hosts: Vec<&HostName> = balancer.hosts.iter().filter(untested).collect();

    let before = builder.job_ids();
    let mut tests = Vec::new();
    for host in &hosts {
        let text = with_login!(
            "for _ in 1 2 3; do\n\thttps_login\n\t[ \"$result\" != yes ] || exit 0\n\tsleep 1\ndone\nexit 1\n"
        );
        let mut job = builder.job("balancer.https-login", STAGE, host);
        job.after(&before).guard(
            choose("a login begins over HTTPS", "可以通过 HTTPS 开始登录"),
            procedure("balancer.https-login", text, inventory, balancer),
        );
        job.record(REDIRECT, &settings);
        tests.push(job.done());
    }

    let has_users = !hosts_that_served(inventory, builder.observed).is_empty();
    let risk = if has_users { Risk::Restart } else { Risk::None };
    for host in hosts {
        let wanted = Wanted { inventory, balancer, observed: builder.observed.host(host), redirects: true };
        let mut job = builder.job(REDIRECT_JOB, STAGE, host);
        job.after(&tests);
        if let Err(error) = reconfigure(&mut job, wanted, risk) {
            job.defect(&error);
        }
        // One HAProxy after another.
        tests.push(job.done());
    }
}

fn reconfigure(job: &mut JobBuilder<'_, '_>, wanted: Wanted<'_>, risk: Risk) -> Result<(), RenderError> {
    if job.file(wanted.haproxy()?) {
        let reason = Reason::Needed(tr!("to redirect browsers to HTTPS", "把浏览器重定向到 HTTPS"));
        job.unit(HAPROXY, UnitChange::Reload, &wanted.haproxy_stamp(), reason, risk, limits::UNIT);
        await_configuration(job, wanted.digest()?);
    }
    Ok(())
}

/// The warning about browsers that stay on plain HTTP. The advice about the inventory covers the causes that are in the file.
fn finding(inventory: &Inventory) -> Option<Finding> {
    let https = inventory.generated_https();
    let (cause, hint) = match https {
        GeneratedHttps::Off | GeneratedHttps::Redirect => return None,
        GeneratedHttps::NoRedirect(obstacle) => explain(inventory, obstacle)?,
        GeneratedHttps::Postponed => (
            tr!("The balancers do not serve HTTPS yet.", "负载均衡还没有提供 HTTPS。"),
            tr!("run `kuboard-ha up` when the cluster is healthy", "请在集群健康时执行 `kuboard-ha up`"),
        ),
        GeneratedHttps::PortTaken(host) => (
            tr!(
                "The balancers do not serve HTTPS, because port 443 is in use on {host}.",
                "{host} 的 443 端口已被占用，所以负载均衡不提供 HTTPS。"
            ),
            tr!(
                "free that port or choose other balancer hosts, then run `kuboard-ha up`",
                "请释放该端口，或改用其他负载均衡主机，再执行 `kuboard-ha up`"
            ),
        ),
    };
    let code = if https.is_served() { Code::BalancerNoRedirect } else { Code::BalancerNoHttps };

    let message = tr!(
        "{cause} Passwords that users enter at {} are not encrypted.",
        "{cause}用户在 {} 输入的密码没有加密。",
        inventory.kuboard.url
    );
    Some(Finding::cluster(Severity::Warning, code, message).hint(hint))
}

/// The cause and the hint.
fn explain(inventory: &Inventory, obstacle: &RedirectObstacle) -> Option<(String, String)> {
    let url = inventory.https_url()?;
    let open_port = tr!(
        "let users and balancers connect to port 443 of the floating address, then run `kuboard-ha up`",
        "请放行用户和负载均衡到浮动地址 443 端口的连接，再执行 `kuboard-ha up`"
    );
    let own_certificate = tr!(
        "set `load_balancer.tls` to your own certificate, and `kuboard.url` to https://…",
        "请把 `load_balancer.tls` 设为你自己的证书，并把 `kuboard.url` 设为 https://…"
    );

    let (why, hint) = match obstacle {
        RedirectObstacle::OtherUrl => return None,
        RedirectObstacle::OtherAddress => (
            tr!("the name in kuboard.url resolves to another address", "kuboard.url 中的域名解析到其他地址"),
            own_certificate,
        ),
        RedirectObstacle::Rules(host) => (
            tr!("the packet rules on {host} block port 443", "{host} 上的包过滤规则拦截了 443 端口"),
            open_port,
        ),
        RedirectObstacle::Login(host, answer) if answer == "none" => {
            (tr!("Kuboard does not answer {host} there", "{host} 在该地址得不到 Kuboard 的响应"), open_port)
        }
        RedirectObstacle::Login(_, answer) if answer == "plain" => {
            (tr!("a login there leads back to plain HTTP", "该地址的登录会跳回明文 HTTP"), own_certificate)
        }
        RedirectObstacle::Login(_, status) => (
            tr!("a login there gets the status {status}", "该地址的登录返回状态码 {status}"),
            own_certificate,
        ),
        RedirectObstacle::Unconfirmed => (
            tr!("that needs a confirmation", "这需要确认"),
            tr!(
                "if users can reach port 443, run `kuboard-ha up` on a terminal or with `--yes`. To keep plain HTTP, set `load_balancer.tls: none`",
                "如果用户能访问 443 端口，请在终端中执行 `kuboard-ha up`，或者加上 `--yes`。要保留明文 HTTP，请设置 `load_balancer.tls: none`"
            ),
        ),
    };
    let cause = tr!(
        "Browsers are not redirected to {url}, because {why}.",
        "浏览器不会被重定向到 {url}，因为{why}。"
    );
    Some((cause, hint))
}
