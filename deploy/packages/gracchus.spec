# The files are staged by `cargo xtask release`, and are packed as they are.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w9.gzdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: gracchus
Version: %{gracchus_version}
Release: 1
Summary: Event-streaming broker that speaks the Apache Kafka protocol
License: Apache-2.0
AutoReqProv: no
Requires(post): /usr/sbin/useradd

%description
One binary with the broker, its tools, a console, a schema registry and a
REST proxy. Installing it starts nothing, and removing it deletes no data.

%install
cp -a %{stage}/. %{buildroot}

%post -f %{scripts}/postinst

%preun -f %{scripts}/prerm

%files
%dir %attr(750, root, root) %verify(not group) /etc/gracchus
%config(noreplace) /etc/gracchus/server.properties
/usr/bin/gracchus
/usr/lib/gracchus
/usr/lib/systemd/system/gracchus.service
/usr/share/bash-completion/completions/gracchus
/usr/share/fish/vendor_completions.d/gracchus.fish
/usr/share/zsh/site-functions/_gracchus
/usr/share/man/man1/*
%license /usr/share/doc/gracchus
