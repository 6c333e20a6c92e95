# Every value ends up in the state and in the machines' user data, so none may be a secret.

variable "nodes" {
  description = "The nodes by name. A founder has its files from `stakehold init`. The others join, and are reached at `host`. `metrics` is a private address and port for Prometheus."
  type = map(object({
    role    = string
    host    = optional(string)
    zone    = optional(string)
    listen  = optional(string, "0.0.0.0")
    metrics = optional(string)
  }))

  validation {
    condition     = alltrue([for name, _ in var.nodes : can(regex("^[A-Za-z0-9][A-Za-z0-9._-]*$", name))])
    error_message = "A node's name has letters, digits, '-', '_' and '.'."
  }
  validation {
    condition     = alltrue([for node in var.nodes : contains(["founder", "storage", "edge"], node.role)])
    error_message = "A node's role is founder, storage or edge."
  }
  validation {
    condition     = alltrue([for node in var.nodes : (node.role == "founder") == (node.host == null)])
    error_message = "A node that joins needs a host. A founder's host comes from `stakehold init`."
  }
  validation {
    condition     = alltrue([for node in var.nodes : node.role != "founder" || node.zone == null])
    error_message = "A founder's zone comes from `stakehold init`."
  }
  validation {
    condition = alltrue([
      for node in var.nodes : can(regex("^[][A-Za-z0-9.:/_-]+$", join("", compact([node.host, node.zone, node.listen]))))
    ])
    error_message = "A host, zone or listen address has no spaces or quotes."
  }
  validation {
    condition = alltrue([
      for node in var.nodes : node.metrics == null || can(regex("^([1-9][0-9.]+|\\[[0-9a-f:]*[1-9a-f][0-9a-f:]*\\]):[0-9]+$", node.metrics))
    ])
    error_message = "The metrics need no token, so give one private address with its port, such as 10.0.0.1:8091."
  }
}

variable "program_url" {
  description = "Where the machines download the static program."
  type        = string

  validation {
    condition     = can(regex("^https?://[^@?]+$", var.program_url))
    error_message = "The program's URL is http or https, without credentials or a query."
  }
}

variable "program_sha256" {
  description = "The program's checksum, from the release's SHA256SUMS."
  type        = string

  validation {
    condition     = can(regex("^[0-9a-f]{64}$", var.program_sha256))
    error_message = "A SHA-256 checksum has 64 hexadecimal digits."
  }
}

variable "secret_command" {
  description = "A shell command that prints a node's files as a tar archive. For a node that joins, it can print just the token. It runs on the machine, with NODE_NAME and NODE_ROLE set."
  type        = string

  validation {
    condition     = !can(regex("sh_op_|stakehold-join-1[.]|PRIVATE KEY", var.secret_command))
    error_message = "The command must fetch the secret, not contain it."
  }
}

variable "http_port" {
  description = "The HTTP port of nodes that join."
  type        = number
  default     = 8081
}

variable "quic_port" {
  description = "The UDP port of nodes that join."
  type        = number
  default     = 9081
}

variable "settings" {
  description = "Settings of all nodes, such as { \"log.format\" = \"json\" }. Nodes that join serve TLS unless \"tls.http\" is false here."
  type        = map(string)
  default     = {}

  validation {
    condition = alltrue([
      for name, value in var.settings : can(regex("^[a-z][a-z0-9_.]*$", name)) && !can(regex("['\n]", value))
    ])
    error_message = "A setting is named as in node.toml, and its value has no single quote or line break."
  }
}
