# A private network behind a router, with a server that has a floating IP.

resource "openstack_networking_network_v2" "public" {
  name     = "public"
  external = true

  segments {
    network_type     = "flat"
    physical_network = "lan"
  }
}

resource "openstack_networking_subnet_v2" "public" {
  network_id  = openstack_networking_network_v2.public.id
  cidr        = "203.0.113.0/24"
  enable_dhcp = false
}

resource "openstack_networking_network_v2" "private" {
  name = "private"
}

resource "openstack_networking_subnet_v2" "private" {
  name       = "private-v4"
  network_id = openstack_networking_network_v2.private.id
  cidr       = "192.168.10.0/24"
}

resource "openstack_networking_subnet_v2" "private_v6" {
  name              = "private-v6"
  network_id        = openstack_networking_network_v2.private.id
  cidr              = "2001:db8:10::/64"
  ip_version        = 6
  ipv6_address_mode = "slaac"
  ipv6_ra_mode      = "slaac"
}

resource "openstack_networking_router_v2" "gateway" {
  name                = "gateway"
  description         = var.about.text
  tags                = var.about.tags
  admin_state_up      = true
  external_network_id = openstack_networking_subnet_v2.public.network_id
}

resource "openstack_networking_router_interface_v2" "private" {
  router_id = openstack_networking_router_v2.gateway.id
  subnet_id = openstack_networking_subnet_v2.private.id
}

resource "openstack_networking_router_interface_v2" "private_v6" {
  router_id = openstack_networking_router_v2.gateway.id
  subnet_id = openstack_networking_subnet_v2.private_v6.id
}

resource "openstack_networking_router_route_v2" "vpn" {
  router_id        = openstack_networking_router_interface_v2.private.router_id
  destination_cidr = "172.16.0.0/16"
  next_hop         = "192.168.10.200"
}

resource "openstack_networking_secgroup_v2" "app" {
  name        = "app"
  description = var.about.text
  tags        = var.about.tags
}

resource "openstack_networking_secgroup_rule_v2" "http" {
  security_group_id = openstack_networking_secgroup_v2.app.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
  port_range_min    = 8080
  port_range_max    = 8080
  remote_ip_prefix  = "0.0.0.0/0"
}

resource "openstack_networking_secgroup_rule_v2" "vrrp" {
  security_group_id = openstack_networking_secgroup_v2.app.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "vrrp"
  remote_group_id   = openstack_networking_secgroup_v2.app.id
}

resource "openstack_networking_port_v2" "app" {
  count              = 2
  name               = "app-${count.index}"
  network_id         = openstack_networking_network_v2.private.id
  security_group_ids = [openstack_networking_secgroup_v2.app.id]

  fixed_ip {
    subnet_id  = openstack_networking_subnet_v2.private.id
    ip_address = "192.168.10.${100 + count.index}"
  }

  extra_dhcp_option {
    name  = "bootfile-name"
    value = var.app.boot_file
  }
}

resource "openstack_compute_instance_v2" "app" {
  name      = "app"
  image_id  = openstack_images_image_v2.release["one"].id
  flavor_id = openstack_compute_flavor_v2.size["small"].id

  network {
    port = openstack_networking_port_v2.app[0].id
  }
}

resource "openstack_networking_floatingip_v2" "app" {
  pool        = openstack_networking_network_v2.public.name
  description = var.about.text
  tags        = var.about.tags
  depends_on  = [openstack_networking_subnet_v2.public]
}

resource "openstack_networking_floatingip_associate_v2" "app" {
  floating_ip = openstack_networking_floatingip_v2.app.address
  port_id     = openstack_networking_port_v2.app[var.app.active].id
  depends_on  = [openstack_networking_router_interface_v2.private]
}

resource "openstack_networking_floatingip_v2" "forwarded" {
  pool       = openstack_networking_network_v2.public.name
  depends_on = [openstack_networking_subnet_v2.public]
}

resource "openstack_networking_portforwarding_v2" "ssh" {
  floatingip_id       = openstack_networking_floatingip_v2.forwarded.id
  protocol            = "tcp"
  external_port       = 2222
  internal_port       = 22
  internal_port_id    = openstack_networking_port_v2.inside.id
  internal_ip_address = openstack_networking_port_v2.inside.fixed_ip[0].ip_address
  depends_on          = [openstack_networking_router_interface_v2.private]
}

resource "openstack_networking_port_v2" "inside" {
  name       = "inside"
  network_id = openstack_networking_network_v2.private.id

  fixed_ip {
    subnet_id  = openstack_networking_subnet_v2.private.id
    ip_address = "192.168.10.110"
  }
}
