# eng/release defines trireme_version, trireme_libc, trireme_tree and trireme_preinst.

# The files are packaged as they are: stripping would change the recorded checksums.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none

Name: trireme
Version: %{trireme_version}
Release: 1
Summary: Highly available Kubernetes in one program
License: Apache-2.0
AutoReqProv: no
Requires: libc.so.6(GLIBC_%{trireme_libc})(64bit), libssl.so.3()(64bit), bash
Recommends: nftables, iproute, util-linux, procps-ng, tar, conntrack-tools, keepalived, ca-certificates, tzdata
Suggests: bird, wireguard-tools

%description
Turns machines into a cluster that serves the Kubernetes API and has no single
point of failure. It includes etcd, containerd, runc and the CNI plugins.
Installing it starts nothing.

%install
cp -al "%{trireme_tree}/usr" "%{buildroot}/"

%pre -f %{trireme_preinst}

%post
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || true
fi

%preun
if [ "$1" = 0 ] && [ -e /var/lib/trireme/config.yaml ]; then
  echo "trireme: this machine is part of a cluster: run 'trireme reset' first" >&2
  exit 1
fi

%postun
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || true
fi

%files
%defattr(-,root,root,-)
/usr/bin/trireme
/usr/lib/trireme
/usr/lib/trireme-engines
/usr/lib/systemd/system/trireme.service
/usr/share/bash-completion/completions/trireme
/usr/share/doc/trireme
/usr/share/fish/vendor_completions.d/trireme.fish
/usr/share/man/man1/*
/usr/share/trireme
/usr/share/zsh/site-functions/_trireme
%license /usr/share/licenses/trireme
