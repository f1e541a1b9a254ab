# The .rpm of the files that `pack` has staged. It defines the macros that begin with ward_.

# The files stay as they are in the .deb: nothing is stripped, compressed again or added.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The format that rpm 4.14 reads, and SHA-256 for the digests of files.
%global _rpmformat 4
%global _binary_filedigest_algorithm 8

Name: ward
Version: %{ward_version}
Release: %{ward_revision}
Summary: %{ward_summary}
License: Apache-2.0 OR MIT
Vendor: %{ward_vendor}
URL: %{ward_url}
# Otherwise the examples of the manual would require their interpreters.
AutoReqProv: no
Requires: %{ward_libraries}
Requires(post): shadow-utils, coreutils, grep, sed
Suggests: nftables, iproute, iproute-tc, keepalived, curl

%description
%{ward_description}

%install
mkdir -p "%{buildroot}"
mv "%{_topdir}/root/usr" "%{buildroot}"

%post -f %{_topdir}/postinst

%preun -f %{_topdir}/prerm

%files
%defattr(-, root, root, -)
/usr/bin/ward
/usr/lib/systemd/system/*
/usr/lib/udev/rules.d/*
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
/usr/share/ward
%doc /usr/share/doc/ward
%doc /usr/share/man/man1/*
