# A server whose task names none of the protections that an operator gives it.
- hosts: localhost
  gather_facts: false
  module_defaults:
    group/openstack.cloud.openstack:
      cloud: kilonova
  tasks:
    - openstack.cloud.image: { name: release, filename: "{{ image_file }}", disk_format: raw }
    - openstack.cloud.compute_flavor: { name: small, vcpus: 1, ram: 64, disk: 1 }
    - openstack.cloud.network: { name: front }
    - openstack.cloud.subnet: { name: front, network_name: front, cidr: 10.1.0.0/24 }
    - openstack.cloud.server:
        name: db
        image: release
        flavor: small
        network: front
        security_groups: [default]
        auto_ip: false
        metadata: "{{ told }}"
