package configdrive

// Meta is the metadata that a guest can read about itself. This package looks up and generates no
// values, so rendering the same Meta twice gives the same drive.
type Meta struct {
	UUID             string
	Name             string // display name, free text
	Hostname         string
	AvailabilityZone string
	ProjectID        string
	LaunchIndex      int
	FlavorName       string            // EC2's instance-type
	Metadata         map[string]string // what the user attached to the server
	Keys             []Key
	AdminPass        string
	RandomSeed       []byte // entropy for the guest; nil: none is given
	UserData         []byte // decoded; nil: no user_data file
	Personality      []File // files to write into the guest, in order
	NICs             []NIC  // in the order that the guest sees them
	Disks            []Disk // those that have a tag

	// BlockDevices is EC2's block-device-mapping: the device for root, ephemeral0, swap and so on.
	// cloud-init mounts the ephemeral disk and enables the swap space from it.
	BlockDevices map[string]string
}

// Disk is a disk that a user gave a tag, by which the guest finds it.
type Disk struct {
	Serial string // a volume's ID; the guest sees the first 20 characters of it
	Bus    string // as devices have it: pci, scsi, usb, ide or none
	Tag    string
	Path   string // its name in the guest, such as /dev/vdb; "": not known
}

// Key is an SSH or X.509 public key.
type Key struct {
	Name string
	Type string // "ssh" or "x509"
	Data string
}

// File is a file that the guest writes to its own disk.
type File struct {
	Path    string // in the guest
	Content []byte
}

// NIC describes one network interface to the guest.
type NIC struct {
	PortID    string
	NetworkID string
	MAC       string
	MTU       int    // bytes; 0: not told
	Tag       string // that a user gave the card; "": none
	Addresses []Address
}

// Address is a fixed address with the settings of its subnet.
type Address struct {
	Prefix  string // e.g. 192.0.2.7/24 or 2001:db8::7/64; may be empty with the Method "dhcp"
	Gateway string // "": no default route
	DNS     []string
	Routes  []Route

	// Method says how the guest obtains the address and the settings: "dhcp", "slaac",
	// "dhcpv6-stateless" or "dhcpv6-stateful". With "" it configures them statically.
	Method string

	// OnLink are IPv4 addresses outside the subnet that the guest reaches without a router. If several
	// addresses name the same one, only the first gets a route to it.
	OnLink []string
}

// Route leads to a network through a gateway.
type Route struct {
	Destination string // e.g. 198.51.100.0/24
	NextHop     string
}
