# The Debian package of floe. scripts/package laid its files out below $FILES.
name: floe
arch: ${DEB_ARCH}
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: floe maintainers <maintainers@floe.invalid>
license: Apache-2.0
description: |
  highly available IceStorm broker and O-RAN route manager
  floe replaces the ZeroC IceStorm broker and the O-RAN route manager. Ice
  clients, icestormadmin and RMR applications connect to it unchanged. Its nodes
  replicate topics, links, subscriptions and routes with Raft.
depends:
  - passwd
suggests:
  - zeroc-ice-utils
contents:
  - src: ${FILES}/usr
    dst: /usr
    type: tree
    expand: true
  - src: ${FILES}/etc/floe/floe.toml
    dst: /etc/floe/floe.toml
    type: config
    expand: true
scripts:
  postinstall: ../postinst
  preremove: ../prerm
  postremove: ../postrm
