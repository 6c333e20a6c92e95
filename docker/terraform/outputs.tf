output "cloud_init" {
  description = "Each node's user data, by name."
  value       = { for name, config in local.cloud_config : name => "#cloud-config\n${yamlencode(config)}" }
}
