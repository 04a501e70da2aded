heat_template_version: wallaby
description: A web server that joins a pool after it has signalled that it serves.

parameters:
  image: {type: string}
  flavor: {type: string}
  subnet: {type: string}
  security_group: {type: string}
  pool: {type: string}

resources:
  handle:
    type: OS::Heat::WaitConditionHandle
  ready:
    type: OS::Heat::WaitCondition
    depends_on: server
    properties: {handle: {get_resource: handle}, timeout: 900}
  server:
    type: OS::Nova::Server
    properties:
      image: {get_param: image}
      flavor: {get_param: flavor}
      networks:
        - subnet: {get_param: subnet}
      security_groups: [{get_param: security_group}]
      user_data_format: RAW
      user_data:
        str_replace:
          params:
            ENDPOINT: {get_attr: [handle, endpoint]}
            TOKEN: {get_attr: [handle, token]}
          template: |
            #!/bin/sh
            mkdir -p /www && hostname >/www/index.html && httpd -p 8080 -h /www
            wget -q -O - --header 'X-Auth-Token: TOKEN' --header 'Content-Type: application/json' \
                --post-data "{\"status\": \"SUCCESS\", \"data\": \"$(hostname)\"}" 'ENDPOINT'
  member:
    type: OS::Octavia::PoolMember
    depends_on: ready
    properties:
      pool: {get_param: pool}
      subnet: {get_param: subnet}
      address: {get_attr: [server, first_address]}
      protocol_port: 8080

outputs:
  signal:
    value: {get_attr: [ready, data]}
