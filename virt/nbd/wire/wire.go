// Package wire has the numbers of the Network Block Device protocol, as doc/proto.md of the
// NetworkBlockDevice/nbd project specifies them.
package wire

// Magic numbers.
const (
	MagicGreeting    = 0x4e42444d41474943 // "NBDMAGIC"
	MagicOption      = 0x49484156454f5054 // "IHAVEOPT"
	MagicOptionReply = 0x3e889045565a9
	MagicRequest     = 0x25609513
	MagicSimpleReply = 0x67446698
	MagicChunk       = 0x668e33ef // of a structured reply

	// These begin the longer headers that QEMU negotiates from 8.2 on.
	MagicExtendedRequest = 0x21e41c71
	MagicExtendedChunk   = 0x6e8a278c
)

// Greeting is MagicGreeting followed by MagicOption. A server sends it first, and then its flags.
const Greeting = "NBDMAGICIHAVEOPT"

// The handshake.
const (
	FlagFixedNewstyle = 1
	FlagNoZeroes      = 2

	OptAbort      = 2
	OptGo         = 7
	OptStructured = 8
	OptSetContext = 10

	RepAck         = 1
	RepInfo        = 3
	RepContext     = 4
	RepError       = 1 << 31
	RepUnsupported = RepError | 1

	InfoExport = 0

	ExportHasFlags     = 1
	ExportReadOnly     = 2
	ExportFlush        = 1 << 2
	ExportWriteZeroes  = 1 << 6
	ExportDontFragment = 1 << 7
)

// The transmission phase.
const (
	CmdRead        = 0
	CmdWrite       = 1 // the only request with a payload
	CmdDisconnect  = 2
	CmdFlush       = 3
	CmdTrim        = 4
	CmdWriteZeroes = 6
	CmdBlockStatus = 7

	CmdFlagFUA          = 1 // the server must sync the write before it answers
	CmdFlagDontFragment = 4

	ChunkFlagDone = 1

	ChunkNone     = 0
	ChunkData     = 1
	ChunkHole     = 2
	ChunkStatus   = 5
	ChunkErrorBit = 1 << 15
	ChunkError    = ChunkErrorBit | 1

	ErrnoIO      = 5
	ErrnoInvalid = 22

	MaxRequestBytes = 32 << 20 // what every server accepts in one request
)
