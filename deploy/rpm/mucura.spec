# Packages the files that deploy/rpm/build has laid out. It uses no macro that only one distribution has, so that
# the package can also be built on Debian.

# The programs keep their symbols, so that backtraces name their functions.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio

Name: mucura
Version: %{mucura_version}
Release: 1.el9
Summary: Distributed S3 object store for computing centres
License: Apache-2.0
ExclusiveArch: x86_64 aarch64
Requires: systemd
Requires(post): systemd
Requires(preun): systemd
Suggests: nftables, openssh-clients

%description
Mucura erasure-codes objects across the drives of a cluster, serves them to
any S3 client, and replicates buckets between sites.

This package contains the server (mucura), the admin tool (mucuractl), the
failure drills (mucura-chaos) and the manual.

%package -n mucuractl
Summary: Command line client of the Mucura object store
Conflicts: mucura

%description -n mucuractl
mucuractl signs users in, gets credentials for S3 clients and jobs, and
operates a site. This package is for machines that run no node.

%install
mkdir -p %{buildroot}
cp -a %{_sourcedir}/usr %{buildroot}

# The operator decides when a node starts, and restarts the nodes one at a time after an upgrade.
%post
systemd-sysusers mucura.conf
systemd-tmpfiles --create mucura.conf
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

# The argument is 0 when the package is removed, and 1 when it is upgraded. The node's data always stays.
%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now mucura-backup-follow.service mucura-backup.timer mucura.service || :
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%files
/usr/bin/mucura*
/usr/lib/sysctl.d/90-mucura.conf
/usr/lib/systemd/system/mucura*
/usr/lib/sysusers.d/mucura.conf
/usr/lib/tmpfiles.d/mucura.conf
/usr/share/bash-completion/completions/mucura*
/usr/share/zsh/site-functions/_mucura*
%doc /usr/share/man/man1/mucura*
%doc /usr/share/doc/mucura

%files -n mucuractl
/usr/bin/mucuractl
/usr/share/bash-completion/completions/mucuractl
/usr/share/zsh/site-functions/_mucuractl
%doc /usr/share/man/man1/mucuractl*
