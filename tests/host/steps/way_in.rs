//! Packages never leave a host without sshd.

use super::in_every_shell;

#[test]
fn new_minor_release_of_openssl_needs_a_new_sshd() {
    in_every_shell(|scratch| {
        for (rows, breaks) in [
            (" openssl-libs  x86_64  1:3.2.2-6.el9  baseos", true),
            (" openssl-libs\n   aarch64  1:3.5.1-1.el9  baseos", true),
            (" openssl-libs  x86_64  1:3.0.7-1.el9  baseos", false),
            (" openssh-server x86_64 8.7p1-43.el9 baseos\n openssl-libs x86_64 1:3.2.2-6.el9 baseos", false),
            (" glibc x86_64 2.34-1.el9 baseos", false),
        ] {
            assert_eq!(
                scratch.run(&format!("rpm() {{ echo 3.0.1.; }}\nbreaks_sshd 'Upgrading:\n{rows}'")).is_ok(),
                breaks,
                "{rows}"
            );
        }
    });
}

#[test]
fn installation_that_breaks_sshd_is_undone() {
    in_every_shell(|scratch| {
        let programs = "sshd() { [ ! -e new ] || { echo mismatch; return 1; }; }\ndnf() { [ \"$*\" = '-y history undo last' ] && rm new; }";
        let error = scratch.run(&format!("{programs}\nkeeping_sshd touch new")).unwrap_err();

        assert!(error.contains("undone") && error.contains("mismatch"), "{error}");
        assert!(!scratch.path("new").exists());
    });
}
