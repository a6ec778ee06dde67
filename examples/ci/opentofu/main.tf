# Three machines, and the inventory and the host keys for them. ./pipeline runs it.

variable "bastion" {
  description = "[USER@]HOST, if the runner cannot reach the machines directly"
  type        = string
  default     = null
}

# ---- REPLACE THIS BLOCK with the machines of your cloud. It boots hosts of ../../lab, and sets five locals.

variable "lab" {
  type    = object({ name = string, subnet = string })
  default = { name = "pipeline", subnet = "10.99.17.0/24" }
}

resource "terraform_data" "machines" {
  input = { NAME = var.lab.name, SUBNET = var.lab.subnet, FILES = abspath("machines") }

  provisioner "local-exec" {
    environment = self.input
    command     = <<-END
      set -e
      lab boot --lab "$NAME" --subnet "$SUBNET" --topology three --lean
      ln -sfn "$(lab dir --lab "$NAME")" "$FILES"
      lab inventory --lab "$NAME" three > "$FILES/lab.yaml"
    END
  }

  provisioner "local-exec" {
    when        = destroy
    environment = self.input
    command     = "lab down --lab \"$NAME\" && rm -f \"$FILES\""
  }
}

locals {
  files = terraform_data.machines.output.FILES

  addresses        = { for number in [1, 2, 3] : "node-${number}" => cidrhost(var.lab.subnet, 10 + number) }
  floating_address = cidrhost(var.lab.subnet, 20)
  login            = { user = "ops", identity_file = "${local.files}/id_ed25519" }
  # Lines of a known_hosts file.
  host_keys = file("${local.files}/known_hosts")
  # Further settings. The lab has its own archives; for the official ones, write { etcd = {}, questdb = {}, kuboard = {} }.
  settings = yamldecode(file("${local.files}/lab.yaml"))
}

# ---- END OF THE BLOCK

locals {
  names = keys(local.addresses)
}

output "host_keys" {
  value = local.host_keys
}

output "inventory" {
  value = yamlencode({
    cluster       = "kuboard"
    ssh           = merge(local.login, { config_file = "ssh_config", proxy_jump = var.bastion })
    hosts         = local.addresses
    etcd          = merge(local.settings.etcd, { hosts = local.names })
    questdb       = merge(local.settings.questdb, { host = local.names[0] })
    kuboard       = merge(local.settings.kuboard, { hosts = local.names, admin_password = { env = "KUBOARD_ADMIN_PASSWORD" } })
    load_balancer = { address = local.floating_address, hosts = local.names }
  })
}
