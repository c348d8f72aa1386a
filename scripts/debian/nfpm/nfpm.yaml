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
  replicated home for IceStorm topics and RMR routes
  floe gives topics and routes a home that does not go away: one program that
  unmodified Ice programs and icestormadmin take for an IceStorm, and unmodified
  O-RAN RMR applications for their Route Manager, replicated by Raft.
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
