resource "openstack_networking_network_v2" "balanced" {
  name = "balanced"
}

resource "openstack_networking_subnet_v2" "balanced" {
  network_id = openstack_networking_network_v2.balanced.id
  cidr       = "10.70.0.0/24"
}

resource "openstack_networking_secgroup_v2" "balancer" {
  name = "balancer"
}

resource "openstack_lb_loadbalancer_v2" "shop" {
  name               = "shop"
  description        = var.about.text
  tags               = var.about.tags
  vip_subnet_id      = openstack_networking_subnet_v2.balanced.id
  vip_qos_policy_id  = openstack_networking_qos_policy_v2.limited.id
  security_group_ids = [openstack_networking_secgroup_v2.balancer.id]
}

resource "openstack_lb_listener_v2" "http" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.shop.id
  description     = var.about.text
  tags            = var.about.tags
  protocol        = "TCP"
  protocol_port   = 80
  allowed_cidrs   = ["198.51.100.0/24", "10.0.0.0/8"]
}

resource "openstack_lb_pool_v2" "http" {
  listener_id = openstack_lb_listener_v2.http.id
  description = var.about.text
  protocol    = "TCP"
  lb_method   = "ROUND_ROBIN"

  persistence {
    type = "SOURCE_IP"
  }
}

resource "openstack_lb_member_v2" "http" {
  count         = 3
  pool_id       = openstack_lb_pool_v2.http.id
  subnet_id     = openstack_networking_subnet_v2.balanced.id
  address       = "10.70.0.${count.index + 100}"
  protocol_port = 8080
  weight        = count.index == var.app.active ? 10 : 1
}

resource "openstack_lb_monitor_v2" "http" {
  pool_id     = openstack_lb_pool_v2.http.id
  name        = var.about.text
  type        = "HTTP"
  url_path    = var.app.health_path
  delay       = 10
  timeout     = 5
  max_retries = 2
}

resource "openstack_lb_pool_v2" "dns" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.shop.id
  protocol        = "UDP"
  lb_method       = "SOURCE_IP_PORT"
}

resource "openstack_lb_members_v2" "dns" {
  pool_id = openstack_lb_pool_v2.dns.id

  member {
    name          = var.about.text
    address       = "10.70.0.110"
    protocol_port = 53
  }

  member {
    address       = "10.70.0.111"
    protocol_port = 53
    backup        = true
  }
}

resource "openstack_lb_quota_v2" "shop" {
  project_id     = openstack_identity_project_v3.shop.id
  loadbalancer   = 3
  health_monitor = 6
}

resource "openstack_networking_router_interface_v2" "balanced" {
  router_id = openstack_networking_router_v2.gateway.id
  subnet_id = openstack_networking_subnet_v2.balanced.id
}

resource "openstack_networking_floatingip_v2" "vip" {
  pool       = openstack_networking_network_v2.public.name
  port_id    = openstack_lb_loadbalancer_v2.shop.vip_port_id
  depends_on = [openstack_networking_router_interface_v2.balanced]
}
