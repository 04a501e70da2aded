variable "tls" {
  description = "the certificate and the private_key of the HTTPS listener"
  type        = map(string)
}

resource "openstack_keymanager_secret_v1" "tls" {
  for_each             = var.tls
  name                 = each.key
  payload              = each.value
  payload_content_type = "text/plain"
  metadata             = { about = var.about.text, (var.about.text) = "yes" }

  acl {
    read {
      project_access = true
    }
  }
}

data "openstack_keymanager_secret_v1" "certificate" {
  name              = "certificate"
  created_at_filter = "gte:${openstack_keymanager_secret_v1.tls["certificate"].created_at}"
}

resource "openstack_keymanager_container_v1" "tls" {
  name = "shop"
  type = "certificate"

  dynamic "secret_refs" {
    for_each = var.tls
    content {
      name       = secret_refs.key
      secret_ref = openstack_keymanager_secret_v1.tls[secret_refs.key].secret_ref
    }
  }

  acl {
    read {
      project_access = true
    }
  }
}

data "openstack_keymanager_container_v1" "tls" {
  name = openstack_keymanager_container_v1.tls.name
}

resource "openstack_lb_listener_v2" "https" {
  loadbalancer_id           = openstack_lb_loadbalancer_v2.shop.id
  protocol                  = "TERMINATED_HTTPS"
  protocol_port             = 443
  default_tls_container_ref = openstack_keymanager_container_v1.tls.container_ref
  tls_ciphers               = "TLS_AES_256_GCM_SHA384:ECDHE-ECDSA-AES256-GCM-SHA384"
}

resource "openstack_lb_listener_v2" "plain" {
  loadbalancer_id     = openstack_lb_loadbalancer_v2.shop.id
  protocol            = "HTTP"
  protocol_port       = 8080
  tls_versions        = ["TLSv1.3"]
  timeout_tcp_inspect = 100
}

resource "openstack_lb_pool_v2" "api" {
  loadbalancer_id = openstack_lb_loadbalancer_v2.shop.id
  protocol        = "HTTP"
  lb_method       = "LEAST_CONNECTIONS"
}

resource "openstack_lb_monitor_v2" "api" {
  pool_id      = openstack_lb_pool_v2.api.id
  type         = "PING"
  http_version = "1.1"
  delay        = 10
  timeout      = 5
  max_retries  = 2
}

resource "openstack_lb_l7policy_v2" "api" {
  listener_id      = openstack_lb_listener_v2.https.id
  description      = var.about.text
  action           = "REDIRECT_TO_POOL"
  redirect_pool_id = openstack_lb_pool_v2.api.id
}

resource "openstack_lb_l7rule_v2" "api" {
  l7policy_id  = openstack_lb_l7policy_v2.api.id
  type         = "PATH"
  compare_type = "STARTS_WITH"
  value        = "/${var.about.text}"
}
