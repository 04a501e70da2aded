<domain type='kvm'>
  <name>mail</name>
  <uuid>11111111-2222-4333-8444-666666666666</uuid>
  <memory unit='GiB'>2</memory>
  <vcpu placement='static' current='3'>8</vcpu>
  <os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type></os>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw'/><source file='/nowhere/vm-100-disk-1'/><target dev='hda' bus='ide'/>
    </disk>
    <disk type='file' device='cdrom'><target dev='hdc' bus='ide'/></disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2'/><source file='/nowhere/vm-100-disk-0.qcow2'/><target dev='vda' bus='virtio'/><boot order='1'/>
    </disk>
    <interface type='bridge'><mac address='52:54:00:00:00:01'/><source bridge='br0'/><model type='e1000e'/></interface>
  </devices>
</domain>
