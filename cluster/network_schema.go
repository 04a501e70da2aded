package cluster

import "github.com/tidwall/btree"

// networkTables holds networks, subnets and ports.
type networkTables struct {
	networks     btree.Map[NetworkID, *Network]
	subnets      btree.Map[SubnetID, *Subnet]
	subnetOf     btree.Map[string, SubnetID] // network, subnet
	ports        largeTable[PortID, Port]
	portOf       index[Port]               // by network and ID
	portOfDevice index[Port]               // by device and ID; without those that have none
	portsIn      index[Port]               // by project and ID
	addresses    btree.Map[string, PortID] // subnet, address in 16-byte form
	portsByName  index[Port]               // by name and ID; without those that have none
	portsByMAC   index[Port]               // by MAC and ID
	vnis         btree.Map[string, string] // VNI -> the ID of its network or router
}

func (networkTables) commands() []commandDef {
	return []commandDef{
		op("PutNetwork", networkState.saveNetwork).
			guards(ungated, keepsCopies, noServer),
		op("DeleteNetwork", networkState.deleteNetwork).
			guards(ungated, keepsCopies, noServer),
		op("PutSubnet", networkState.saveSubnet).
			guards(ungated, keepsCopies, noServer),
		op("DeleteSubnet", networkState.deleteSubnet).
			guards(ungated, keepsCopies, noServer),
		op("PutPort", networkState.savePort).
			guards(ungated, keepsCopies, ignoresLock),
		op("DeletePort", networkState.deletePort).
			guards(ungated, keepsCopies, ignoresLock),
		op("DeleteAtRevision", networkState.deleteAtRevision).
			guards(ungated, keepsCopies, ignoresLock),
	}
}

func (networkTables) tables() []tableDef {
	return []tableDef{
		stored(16, func(t *tables) *btree.Map[NetworkID, *Network] { return &t.networks }, networkState.putNetwork),
		stored(17, func(t *tables) *btree.Map[SubnetID, *Subnet] { return &t.subnets }, networkState.putSubnet),
		storedLarge(18, func(t *tables) *largeTable[PortID, Port] { return &t.ports }, networkState.putPort),
		derived("subnets of networks", func(t *tables) *btree.Map[string, SubnetID] { return &t.subnetOf }),
		ordered("ports of networks", func(t *tables) *index[Port] { return &t.portOf }, portOrder(networkOfPort)),
		ordered("ports of projects", func(t *tables) *index[Port] { return &t.portsIn }, portOrder(projectOfPort)),
		ordered("ports of devices", func(t *tables) *index[Port] { return &t.portOfDevice }, portOrder(deviceOfPort)),
		derived("addresses", func(t *tables) *btree.Map[string, PortID] { return &t.addresses }),
		ordered("names of ports", func(t *tables) *index[Port] { return &t.portsByName }, portOrder(nameOfPort)),
		ordered("MACs", func(t *tables) *index[Port] { return &t.portsByMAC }, portOrder(macOfPort)),
		derived("VNIs", func(t *tables) *btree.Map[string, string] { return &t.vnis }),
	}
}
