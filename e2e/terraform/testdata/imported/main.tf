# A member's project with real guests, which moves to another cloud.

terraform {
  required_providers {
    openstack = {
      source = "terraform-provider-openstack/openstack"
    }
  }
}

provider "openstack" {
  cloud = "kilonova"
}

variable "image_file" {}
variable "public_image" {}
variable "flavor" {}
variable "public_key" {}

locals {
  # Like cloud-init, it keeps the SSH host keys only while the instance's ID stays the same.
  user_data = <<-EOT
    #!/bin/sh
    keys=/mnt/keys-$(cat /sys/class/dmi/id/product_uuid)
    mkdir -p $keys && mount --bind $keys /etc/dropbear
    nc -ll -p 7000 -e hostname >/dev/null 2>&1 &
  EOT
}

data "openstack_networking_network_v2" "lan" {
  name = "lan"
}

data "openstack_networking_secgroup_v2" "default" {
  name = "default"
}

resource "openstack_networking_secgroup_rule_v2" "tcp" {
  security_group_id = data.openstack_networking_secgroup_v2.default.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
}

resource "openstack_networking_secgroup_v2" "front" {
  name = "front"
}

resource "openstack_networking_network_v2" "inside" {
  name = "inside"
}

resource "openstack_networking_subnet_v2" "inside" {
  network_id = openstack_networking_network_v2.inside.id
  cidr       = "10.0.0.0/24"
}

resource "openstack_networking_router_v2" "edge" {
  name                = "edge"
  external_network_id = data.openstack_networking_network_v2.lan.id
}

resource "openstack_networking_router_interface_v2" "inside" {
  router_id = openstack_networking_router_v2.edge.id
  subnet_id = openstack_networking_subnet_v2.inside.id
}

resource "openstack_compute_keypair_v2" "me" {
  name       = "me"
  public_key = var.public_key
}

resource "openstack_compute_servergroup_v2" "apart" {
  name     = "apart"
  policies = ["soft-anti-affinity"]
}

resource "openstack_images_image_v2" "own" {
  name             = "own"
  local_file_path  = var.image_file
  container_format = "bare"
  disk_format      = "qcow2"
}

resource "openstack_blockstorage_volume_v3" "root" {
  name     = "root"
  size     = 1
  image_id = openstack_images_image_v2.own.id
}

resource "openstack_blockstorage_volume_v3" "seed" {
  name = "seed"
  size = 1
}

resource "openstack_blockstorage_volume_v3" "data" {
  name          = "data"
  size          = 1
  source_vol_id = openstack_blockstorage_volume_v3.seed.id
}

resource "openstack_networking_port_v2" "web" {
  name               = "web"
  network_id         = openstack_networking_subnet_v2.inside.network_id
  security_group_ids = [data.openstack_networking_secgroup_v2.default.id]
}

resource "openstack_compute_instance_v2" "web" {
  name        = "web"
  image_name  = var.public_image
  flavor_name = var.flavor
  key_pair    = openstack_compute_keypair_v2.me.name
  user_data   = local.user_data
  metadata    = { role = "web" }
  tags        = ["shop"]

  network {
    port = openstack_networking_port_v2.web.id
  }

  scheduler_hints {
    group = openstack_compute_servergroup_v2.apart.id
  }
}

resource "openstack_compute_volume_attach_v2" "data" {
  instance_id = openstack_compute_instance_v2.web.id
  volume_id   = openstack_blockstorage_volume_v3.data.id
}

resource "openstack_compute_instance_v2" "db" {
  name            = "db"
  flavor_name     = var.flavor
  key_pair        = openstack_compute_keypair_v2.me.name
  user_data       = local.user_data
  security_groups = ["default"]

  block_device {
    uuid             = openstack_blockstorage_volume_v3.root.id
    source_type      = "volume"
    destination_type = "volume"
  }

  network {
    uuid = openstack_networking_subnet_v2.inside.network_id
  }
}

data "openstack_networking_port_v2" "db" {
  device_id = openstack_compute_instance_v2.db.id
}

resource "openstack_lb_loadbalancer_v2" "front" {
  name               = "front"
  vip_subnet_id      = openstack_networking_subnet_v2.inside.id
  security_group_ids = [openstack_networking_secgroup_v2.front.id]
}

resource "openstack_lb_listener_v2" "name" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.front.id
  protocol        = "TCP"
  protocol_port   = 80
}

resource "openstack_lb_pool_v2" "name" {
  listener_id = openstack_lb_listener_v2.name.id
  protocol    = "TCP"
  lb_method   = "ROUND_ROBIN"
}

resource "openstack_lb_member_v2" "web" {
  pool_id       = openstack_lb_pool_v2.name.id
  subnet_id     = openstack_networking_subnet_v2.inside.id
  address       = openstack_compute_instance_v2.web.access_ip_v4
  protocol_port = 7000
}

resource "openstack_lb_monitor_v2" "name" {
  pool_id     = openstack_lb_pool_v2.name.id
  type        = "TCP"
  delay       = 2
  timeout     = 1
  max_retries = 1
}

resource "openstack_networking_floatingip_v2" "of" {
  for_each = {
    web   = openstack_networking_port_v2.web.id
    db    = data.openstack_networking_port_v2.db.id
    front = openstack_lb_loadbalancer_v2.front.vip_port_id
  }
  pool        = "lan"
  description = each.key
  port_id     = each.value
  depends_on  = [openstack_networking_router_interface_v2.inside]
}
