# Values that must read back as they were written, or the second plan is not empty.

resource "openstack_networking_secgroup_v2" "read_back" {
  name = "read-back"
}

resource "openstack_networking_secgroup_rule_v2" "protocol_zero" {
  security_group_id = openstack_networking_secgroup_v2.read_back.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "0"
  remote_ip_prefix  = "192.0.2.0/24"
}

resource "openstack_networking_network_v2" "dual" {
  name = "dual"
}

resource "openstack_networking_subnet_v2" "dual_four" {
  network_id = openstack_networking_network_v2.dual.id
  cidr       = "10.1.0.0/24"
}

resource "openstack_networking_subnet_v2" "dual_six" {
  network_id = openstack_networking_network_v2.dual.id
  ip_version = 6
  cidr       = "2001:db8:1::/64"
}

resource "openstack_networking_subnet_route_v2" "dual" {
  subnet_id        = openstack_networking_subnet_v2.dual_four.id
  destination_cidr = "10.5.0.0/16"
  next_hop         = "10.1.0.9"
}

resource "openstack_networking_port_v2" "dual" {
  network_id = openstack_networking_network_v2.dual.id

  fixed_ip {
    subnet_id = openstack_networking_subnet_v2.dual_six.id
  }

  fixed_ip {
    subnet_id = openstack_networking_subnet_v2.dual_four.id
  }

  extra_dhcp_option {
    name  = "tag:!ipxe,bootfile-name"
    value = "first.kpxe"
  }

  lifecycle {
    postcondition {
      condition     = startswith(self.all_fixed_ips[0], "10.1.0.")
      error_message = "The first address is not the IPv4 one."
    }
  }
}
