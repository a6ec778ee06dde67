//! Login shells, their output, and hosts without the required tools or disk space.

use kuboard_ha::internals::host::HostErrorKind;
use kuboard_ha::internals::host::session::{JobEnd, Lease, Session};

use super::sshd::Sshd;
use super::{observe, open, refused, unanswered};
use crate::contract::{self, Site};
use crate::hang;

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn non_posix_and_noisy_login_shells_are_supported() {
    let sshd = Sshd::start("Banner /etc/os-release\nPrintMotd yes").await;
    for user in ["fish", "csh", "noisy"] {
        assert_eq!(observe(&sshd.as_user(user), None).await.unwrap(), format!("root\n{user}\n"));
    }
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn login_shells_that_run_no_commands_are_explained() {
    let sshd = Sshd::start("Match User lost\nForceCommand echo menu: 1 mail, 2 news").await;
    for (user, what) in [
        ("nologin", "currently not available"),
        ("rbash", "restricted"),
        ("leaves", "no tty, no service"),
        ("lost", "menu: 1 mail, 2 news"),
    ] {
        let error = refused(&sshd.as_user(user), None).await;
        assert_eq!(error.kind, HostErrorKind::Shell, "{user}: {error}");
        assert!(error.message.contains(what), "{user}: {error}");
        assert!(error.hint.as_ref().unwrap().contains("usermod -s /bin/bash"), "{user}: {error:?}");
        assert!(!error.kind.is_retryable());
    }
    // An sshd that is shutting down looks the same.
    let mute = refused(&sshd.as_user("mute"), None).await;
    assert!(mute.kind.is_retryable() && mute.hint.unwrap().contains("usermod -s /bin/bash"));

    let error = unanswered(sshd.as_user("asks")).await;
    assert_eq!(error.kind, HostErrorKind::Shell, "{error}");
    assert!(error.message.contains("Which project?") && error.hint.unwrap().contains(".bashrc"));
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn messages_do_not_depend_on_the_language() {
    let sshd = Sshd::start("SetEnv LC_ALL=C.UTF-8 LANGUAGE=de:zh_CN LANG=zh_CN.UTF-8").await;
    let mut session = open(&Sshd::site(sshd.settings(), None)).await.unwrap();
    let observation =
        session.gather("env | grep ^LANGUAGE; ls /nonexistent 2>&1", hang::LIMIT).await.unwrap();
    assert_eq!(
        observation.text,
        "LANGUAGE=de:zh_CN\nls: cannot access '/nonexistent': No such file or directory\n"
    );
    session.close().await.unwrap();
    let error = refused(&sshd.as_user("lost"), Some("open sesame")).await;
    assert!(error.message.contains("not allowed to use sudo"), "{error}");
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn host_with_only_busybox_is_supported() {
    let sshd = Sshd::start("").await;
    let site = sshd.as_user("toor");
    let folder = site.path("busybox");
    sshd.run_on_host(&format!(
        "mkdir {folder}; cp /bin/busybox {folder}; cd {folder}
        for tool in $(./busybox --list); do ln -sf busybox $tool; done
        # busybox has no flock on Debian.
        cp /usr/bin/flock .
        mount --bind {folder} /usr/bin"
    ));
    check_host(&site).await;
}

/// Checks an observation and a job.
async fn check_host(site: &Site) {
    let mut session = open(site).await.unwrap();
    let observation = session.gather("greet you", hang::LIMIT).await.unwrap();
    assert_eq!(observation.text, "hello you\n");
    assert_eq!(session.lease().await.unwrap(), Lease::Leased { stale: false });
    let (end, _) = contract::run(&mut session, &contract::job(&["greet one; cat <<end\nhere\nend"])).await;
    assert_eq!(end, JobEnd::Done);
    session.close().await.unwrap();
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn noexec_home_and_full_or_read_only_tmp_are_supported() {
    let sshd = Sshd::start("").await;
    let site = sshd.as_user("noisy");
    let home = sshd.path("home");
    // Directories below /tmp that must stay writable: that of sshd and the state of the host.
    let paths: Vec<_> = [sshd.path(""), site.root.path().to_owned()].into_iter().collect();
    let mounts = |verb: &str| -> String {
        let lines = paths.iter().enumerate().map(|(n, path)| match verb {
            "save" => format!("mkdir -p /mnt/{n}; mount --bind {} /mnt/{n}\n", path.display()),
            _ => format!("mkdir -p {0}; mount --bind /mnt/{n} {0}\n", path.display()),
        });
        lines.collect()
    };
    sshd.run_on_host(&format!(
        "mount -t tmpfs none /mnt\n{}mount -t tmpfs -o size=64k none /tmp\n{}
        mount --bind {2} {2}; mount -o remount,bind,noexec {2}
        dd if=/dev/zero of=/tmp/full bs=4k 2>/dev/null || :",
        mounts("save"),
        mounts("restore"),
        home.display()
    ));
    let sudo = |site: &Site| {
        let mut options = site.options("r1");
        options.sudo = Some(kuboard_ha::internals::host::session::Sudo { password: None });
        options
    };
    for change in [":", "mount -o remount,ro /tmp"] {
        sshd.run_on_host(change);
        let mut session = Session::open(site.host.as_ref(), sudo(&site)).await.unwrap();
        // Every version of bash writes a here-document to a file if it is larger than a pipe.
        let large = "x".repeat(70_000);
        let script =
            format!("(echo x >/tmp/x) 2>/dev/null || echo no room; bash -c 'wc -c <<end\n{large}\nend'");
        let observation = session.gather(&script, hang::LIMIT).await.unwrap();
        assert_eq!(observation.text, "no room\n70001\n", "{change}");
        assert_eq!(session.lease().await.unwrap(), Lease::Leased { stale: false });
        let (end, _) = contract::run(&mut session, &contract::job(&["greet one"])).await;
        assert_eq!(end, JobEnd::Done);
        session.close().await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn missing_tools_and_unusable_disks_are_named() {
    let sshd = Sshd::start("").await;
    for (tool, package) in [("timeout", "coreutils"), ("dd", "coreutils"), ("flock", "util-linux")] {
        sshd.run_on_host(&format!("mount --bind /dev/null /usr/bin/{tool}"));
        let mut session = open(&Sshd::site(sshd.settings(), None)).await.unwrap();
        let error = session.lease().await.unwrap_err();
        assert_eq!(error.kind, HostErrorKind::Broken, "{error}");
        assert!(error.message.contains(&format!("{tool} is missing: install {package}")), "{error}");
        sshd.run_on_host(&format!("umount --lazy /usr/bin/{tool}"));
    }
    for (mount, why) in [("size=4k", "no space left on"), ("ro", "Read-only file system")] {
        let site = Sshd::site(sshd.settings(), None);
        let folder = site.path("run");
        sshd.run_on_host(&format!(
            "mkdir -p {folder}; mount -t tmpfs -o size=4k none {folder}; echo x >{folder}/x; mount -o remount,{mount} {folder}"
        ));
        let error = open(&site).await.unwrap().lease().await.unwrap_err();
        assert_eq!(error.kind, HostErrorKind::Broken, "{error}");
        assert!(error.message.contains(why), "{error}");
        assert!(error.hint.unwrap().contains(&folder), "the hint has no path");
        // The shell of the failed session may not have ended yet, and has files open.
        sshd.run_on_host(&format!("umount --lazy {folder}"));
    }
}

#[tokio::test]
#[ignore = "needs root and OpenSSH"]
async fn max_sessions_1_is_supported() {
    let sshd = Sshd::start("MaxSessions 1").await;
    let site = Sshd::site(sshd.settings(), None);
    let mut first = open(&site).await.unwrap();
    let mut second = open(&site).await.unwrap();
    for session in [&mut first, &mut second] {
        let observation = session.gather("greet you", hang::LIMIT).await.unwrap();
        assert_eq!(observation.text, "hello you\n");
    }
    assert_eq!(sshd.logins(), 2);
    first.close().await.unwrap();
    second.close().await.unwrap();
}
