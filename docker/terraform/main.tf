# Renders each node's cloud-init. It creates no machine, so it needs no provider.

terraform {
  required_version = ">= 1.3"
}

locals {
  settings = { for name, value in var.settings : "STAKEHOLD_${upper(replace(name, ".", "_"))}" => value }

  join_flags = {
    for name, node in var.nodes : name => join(" ", compact([
      "--join-file=/var/lib/stakehold/join.token",
      "--name=${name}",
      "--host=${node.host}",
      "--listen-http=${node.listen}:${var.http_port}",
      "--listen-quic=${node.listen}:${var.quic_port}",
      node.zone == null ? "" : "--zone=${node.zone}",
      node.role == "edge" ? "--edge" : "",
    ])) if node.role != "founder"
  }

  environment = {
    for name, node in var.nodes : name => merge(
      # A founder's node.toml has the choice of `stakehold init`.
      node.role == "founder" ? {} : { STAKEHOLD_TLS_HTTP = "true" },
      local.settings,
      node.metrics == null ? {} : { STAKEHOLD_LISTEN_METRICS = node.metrics },
      { JOIN_FLAGS = lookup(local.join_flags, name, "") },
    )
  }

  cloud_config = {
    for name, node in var.nodes : name => {
      write_files = [
        {
          path    = "/etc/systemd/system/stakehold.service"
          content = file("${path.module}/../systemd/stakehold.service")
        },
        {
          path    = "/etc/sysusers.d/stakehold.conf"
          content = file("${path.module}/../systemd/sysusers.conf")
        },
        {
          path    = "/etc/stakehold/node.env"
          content = join("", [for variable, value in local.environment[name] : "${variable}='${value}'\n"])
        },
        {
          path        = "/usr/local/sbin/stakehold-install"
          permissions = "0755"
          content     = file("${path.module}/install.sh")
        },
      ]
      runcmd = [
        ["/usr/local/sbin/stakehold-install", name, node.role, var.program_url, var.program_sha256, var.secret_command],
      ]
    }
  }
}
