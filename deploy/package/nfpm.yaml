# The Debian package. deploy/package/build sets the variables; TREE is the unpacked tarball.
name: helios
version: ${VERSION}
version_schema: none
arch: ${ARCH}
platform: linux
section: database
priority: optional
maintainer: The Helios project
homepage: https://github.com/heliosdb/helios
license: Apache-2.0
description: |
  PostgreSQL-compatible, vector-aware, sharded SQL database
  One binary runs the routers, shard nodes and observers of a cluster.
  "helios demo" starts a complete cluster in one process.
depends: [passwd, procps] # useradd; kill, for "systemctl reload"
suggests: [postgresql-client]

contents:
  # The binary is stored beside deploy/, because Docker does not follow a link out of its build context.
  - {src: "${TREE}/bin/helios", dst: /usr/lib/helios/bin/helios, expand: true}
  - {src: ../lib/helios/bin/helios, dst: /usr/bin/helios, type: symlink}
  - {src: "${TREE}/deploy", dst: /usr/lib/helios/deploy, type: tree, expand: true}
  - {src: "${TREE}/deploy/systemd/*", dst: /lib/systemd/system/, expand: true}
  - {src: "${TREE}/completions/helios.bash", dst: /usr/share/bash-completion/completions/helios, expand: true}
  - {src: "${TREE}/completions/_helios", dst: /usr/share/zsh/vendor-completions/_helios, expand: true}
  - {src: "${TREE}/completions/helios.fish", dst: /usr/share/fish/vendor_completions.d/helios.fish, expand: true}
  - {src: "${TREE}/docs", dst: /usr/share/doc/helios/docs, type: tree, expand: true}
  - {src: "${TREE}/*.md", dst: /usr/share/doc/helios/, expand: true}
  - {src: "${TREE}/LICENSE", dst: /usr/share/doc/helios/copyright, expand: true}
  - {dst: /etc/helios, type: dir, file_info: {mode: 0755}}

scripts:
  postinstall: deploy/package/postinst
  preremove: deploy/package/prerm
  postremove: deploy/package/postrm
