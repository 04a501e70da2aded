# A project that moves to a second site.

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

data "openstack_networking_network_v2" "public" {
  name = "public"
}

resource "openstack_networking_network_v2" "inside" {
  name        = "inside"
  description = "behind the router"
  tags        = ["shop"]
}

resource "openstack_networking_subnet_v2" "inside" {
  name            = "inside"
  network_id      = openstack_networking_network_v2.inside.id
  cidr            = "192.168.10.0/24"
  dns_nameservers = ["192.0.2.53"]
  tags            = ["shop"]
}

resource "openstack_networking_router_v2" "edge" {
  name                = "edge"
  external_network_id = data.openstack_networking_network_v2.public.id
  tags                = ["shop"]
}

resource "openstack_networking_router_interface_v2" "inside" {
  router_id = openstack_networking_router_v2.edge.id
  subnet_id = openstack_networking_subnet_v2.inside.id
}

resource "openstack_networking_secgroup_v2" "web" {
  name        = "web"
  description = "HTTPS from anywhere"
  tags        = ["shop"]
}

resource "openstack_networking_secgroup_rule_v2" "https" {
  security_group_id = openstack_networking_secgroup_v2.web.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
  port_range_min    = 443
  port_range_max    = 443
  description       = "HTTPS"
}

resource "openstack_networking_port_v2" "web" {
  name               = "web"
  description        = "with a floating IP"
  network_id         = openstack_networking_subnet_v2.inside.network_id
  security_group_ids = [openstack_networking_secgroup_v2.web.id]
  tags               = ["shop"]
}

resource "openstack_networking_port_v2" "spare" {
  name       = "spare"
  network_id = openstack_networking_subnet_v2.inside.network_id
}

resource "openstack_networking_floatingip_v2" "web" {
  pool        = "public"
  port_id     = openstack_networking_port_v2.web.id
  description = "the shop"
  tags        = ["shop"]
  depends_on  = [openstack_networking_router_interface_v2.inside]
}

resource "openstack_compute_instance_v2" "web" {
  name        = "web"
  image_name  = "debian"
  flavor_name = "small"
  key_pair    = "admin"
  user_data   = "#!/bin/sh\necho web\n"
  metadata    = { role = "web" }
  tags        = ["shop"]

  network {
    port = openstack_networking_port_v2.web.id
  }
}

resource "openstack_blockstorage_volume_v3" "data" {
  name        = "data"
  description = "attached"
  size        = 1
  metadata    = { role = "data" }
}

resource "openstack_compute_volume_attach_v2" "data" {
  instance_id = openstack_compute_instance_v2.web.id
  volume_id   = openstack_blockstorage_volume_v3.data.id
}

data "openstack_images_image_v2" "debian" {
  name = "debian"
}

resource "openstack_blockstorage_volume_v3" "root" {
  name     = "root"
  size     = 1
  image_id = data.openstack_images_image_v2.debian.id
}

resource "openstack_compute_instance_v2" "db" {
  name            = "db"
  flavor_name     = "small"
  security_groups = [openstack_networking_secgroup_v2.web.name]

  block_device {
    uuid             = openstack_blockstorage_volume_v3.root.id
    source_type      = "volume"
    destination_type = "volume"
  }

  network {
    uuid = openstack_networking_subnet_v2.inside.network_id
  }
}

resource "openstack_blockstorage_volume_v3" "archive" {
  name = "archive"
  size = 1
}

resource "openstack_lb_loadbalancer_v2" "front" {
  name               = "front"
  vip_subnet_id      = openstack_networking_subnet_v2.inside.id
  security_group_ids = [openstack_networking_secgroup_v2.web.id]
}

resource "openstack_lb_listener_v2" "https" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.front.id
  protocol        = "TCP"
  protocol_port   = 443
}

resource "openstack_lb_pool_v2" "https" {
  listener_id = openstack_lb_listener_v2.https.id
  protocol    = "TCP"
  lb_method   = "ROUND_ROBIN"
}

resource "openstack_lb_member_v2" "web" {
  pool_id       = openstack_lb_pool_v2.https.id
  subnet_id     = openstack_networking_subnet_v2.inside.id
  address       = openstack_compute_instance_v2.web.access_ip_v4
  protocol_port = 443
}

resource "openstack_networking_floatingip_v2" "front" {
  pool       = "public"
  port_id    = openstack_lb_loadbalancer_v2.front.vip_port_id
  depends_on = [openstack_networking_router_interface_v2.inside]
}
