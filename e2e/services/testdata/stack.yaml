heat_template_version: wallaby
description: An autoscaling group behind an HTTP load balancer, and a server with a volume.

parameters:
  image: {type: string}
  flavor: {type: string}
  external_network: {type: string, default: lan}
  volume_size: {type: number, default: 1}
  algorithm: {type: string, default: LEAST_CONNECTIONS}

resources:
  network:
    type: OS::Neutron::Net
  subnet:
    type: OS::Neutron::Subnet
    properties: {network: {get_resource: network}, cidr: 10.0.0.0/24}
  router:
    type: OS::Neutron::Router
    properties:
      external_gateway_info: {network: {get_param: external_network}}
  interface:
    type: OS::Neutron::RouterInterface
    properties: {router: {get_resource: router}, subnet: {get_resource: subnet}}
  security_group:
    type: OS::Neutron::SecurityGroup
    properties:
      rules: [{protocol: tcp, port_range_min: 8080, port_range_max: 8080, remote_ip_prefix: 10.0.0.0/24}]

  store:
    type: OS::Nova::Server
    properties:
      name: store
      image: {get_param: image}
      flavor: {get_param: flavor}
      networks: [{subnet: {get_resource: subnet}}]
      user_data_format: RAW
  volume:
    type: OS::Cinder::Volume
    properties: {size: {get_param: volume_size}}
  attachment:
    type: OS::Cinder::VolumeAttachment
    properties: {instance_uuid: {get_resource: store}, volume_id: {get_resource: volume}}

  balancer:
    type: OS::Octavia::LoadBalancer
    properties: {vip_subnet: {get_resource: subnet}}
  listener:
    type: OS::Octavia::Listener
    properties: {loadbalancer: {get_resource: balancer}, protocol: HTTP, protocol_port: 80}
  pool:
    type: OS::Octavia::Pool
    properties: {listener: {get_resource: listener}, protocol: HTTP, lb_algorithm: {get_param: algorithm}}
  monitor:
    type: OS::Octavia::HealthMonitor
    properties: {pool: {get_resource: pool}, type: HTTP, delay: 5, timeout: 5, max_retries: 2}
  floating_ip:
    type: OS::Neutron::FloatingIP
    depends_on: interface
    properties:
      floating_network: {get_param: external_network}
      port_id: {get_attr: [balancer, vip_port_id]}

  group:
    type: OS::Heat::AutoScalingGroup
    depends_on: interface
    properties:
      min_size: 1
      max_size: 3
      resource:
        type: member.yaml
        properties:
          image: {get_param: image}
          flavor: {get_param: flavor}
          subnet: {get_resource: subnet}
          security_group: {get_resource: security_group}
          pool: {get_resource: pool}
  scale_up:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: change_in_capacity, scaling_adjustment: 1}
  scale_down:
    type: OS::Heat::ScalingPolicy
    properties: {auto_scaling_group_id: {get_resource: group}, adjustment_type: change_in_capacity, scaling_adjustment: -1}

outputs:
  address:
    value: {get_attr: [floating_ip, floating_ip_address]}
  store:
    value: {get_resource: store}
  pool:
    value: {get_resource: pool}
  signals:
    description: What each member sent to its wait condition.
    value: {get_attr: [group, outputs_list, signal]}
