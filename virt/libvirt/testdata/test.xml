<domain type="test">
  <name>instance-5f1d3a52-6b8a-4c6e-9a3a-2f0c7a1e9b10</name>
  <uuid>5f1d3a52-6b8a-4c6e-9a3a-2f0c7a1e9b10</uuid>
  <metadata><kilonova:instance xmlns:kilonova="https://github.com/kilonova/kilonova/domain/1"><kilonova:stamp cluster="c1" instance="5f1d3a52-6b8a-4c6e-9a3a-2f0c7a1e9b10" generation="3" epoch="2"></kilonova:stamp><kilonova:name>web &lt;1&gt; &amp; &#34;co&#34;</kilonova:name><kilonova:flavor>small</kilonova:flavor><kilonova:project id="p1">acme</kilonova:project><kilonova:user id="u1">eve</kilonova:user></kilonova:instance></metadata>
  <memory unit="MiB">2048</memory>
  <currentMemory unit="MiB">2048</currentMemory>
  <vcpu placement="static">4</vcpu>
  <os>
    <type arch="i686">hvm</type>
  </os>
  <clock offset="utc"></clock>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <disk type="file" device="disk">
      <driver name="qemu" type="qcow2" cache="none" discard="unmap"></driver>
      <source file="/var/lib/kilonova/instances/5f1d3a52-6b8a-4c6e-9a3a-2f0c7a1e9b10/disks-0/disk.root"></source>
      <target dev="vda" bus="virtio"></target>
      <serial>5f1d3a526b8a4c6e9a3a</serial>
      <boot order="1"></boot>
      <alias name="ua-disk-root"></alias>
    </disk>
    <disk type="file" device="disk">
      <driver name="qemu" type="raw"></driver>
      <source file="/var/lib/kilonova/instances/5f1d3a52-6b8a-4c6e-9a3a-2f0c7a1e9b10/disk.config"></source>
      <target dev="vdz" bus="virtio"></target>
      <readonly></readonly>
      <alias name="ua-config"></alias>
    </disk>
    <interface type="ethernet">
      <mac address="fa:16:3e:00:00:01"></mac>
      <target dev="knt0" managed="no"></target>
      <model type="virtio"></model>
      <mtu size="1450"></mtu>
      <alias name="ua-nic-68f096f7-8155-4cfc-8b87-dedb565cc2eb"></alias>
    </interface>
    <interface type="ethernet">
      <mac address="fa:16:3e:00:00:02"></mac>
      <target dev="knt1" managed="no"></target>
      <model type="virtio"></model>
      <alias name="ua-nic-78f096f7-8155-4cfc-8b87-dedb565cc2eb"></alias>
    </interface>
  </devices>
</domain>