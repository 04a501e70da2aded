package tidy

import (
	"go/ast"
	"path"
	"regexp"
	"strings"
	"testing"
)

// decoderName is what functions are called that make something of bytes or text.
var decoderName = regexp.MustCompile(`^(Unmarshal\w+|[dD]ecode\w*|[pP]arse\w*|[uU]nseal\w*|[iI]nspect\w*|check(Pages)|read(Preamble|Trailer))$`)

// decoders names, for every function of that kind, the fuzz test that reaches it, or, in words, why what it reads is nobody's but ours.
var decoders = map[string]string{
	"internal/backup/schedule.Parse":               "FuzzParse",
	"internal/backup/store.parseS3URL":             "FuzzParseS3URL",
	"internal/backup/repository.ParseKey":          "FuzzParseKey",
	"internal/backup/repository.decodeConfig":      "FuzzDecodeRecords",
	"internal/backup/repository.decodeManifest":    "FuzzDecodeRecords",
	"internal/backup/repository.decodeSegment":     "FuzzDecodeRecords",
	"internal/backup/repository.decodeTombstones":  "FuzzDecodeRecords",
	"internal/backup/repository.ref.UnmarshalText": "FuzzDecodeRecords",
	"internal/backup/repository.sealer.unseal":     "FuzzUnsealObject",

	"httpapi/clusterfile.Parse": "FuzzParseClusterFile", "httpapi/clusterapi.parseFile": "FuzzParseClusterFile",

	"node/delta.decodeSegment":           "FuzzDecodeFile",
	"node/delta.fileReader.decodeHeader": "FuzzDecodeFile",
	"node/delta.fileReader.decodeRecord": "FuzzDecodeFile",

	"internal/nvram.ParseStore": "FuzzFirmwareFiles", "internal/nvram.ParseTPM": "FuzzFirmwareFiles",

	"cluster.ParseCPUSet": "FuzzParseCPUSet", "cluster.parsePageSize": "FuzzHardwareNeeds", "cluster.parseDeviceList": "FuzzHardwareNeeds",
	"httpapi/placementapi.call.parseResources": "strconv.ParseInt alone, for administrators",

	"httpapi/keymanager.KeyPairs.decodeInTime": "FuzzSecret",
	"httpapi/keymanager.decodePayload":         "FuzzSecret",
	"httpapi/keymanager.parseExpiry":           "FuzzSecret",

	"virt/vmimport.parseOVF":     "FuzzDescriptors",
	"virt/vmimport.parseProxmox": "FuzzDescriptors",
	"virt/vmimport.parseLibvirt": "FuzzDescriptors",
	"internal/xmltree.Parse":     "FuzzDescriptors",
	"virt/vmimport.ParseVMDK":    "FuzzDescriptors",
	"virt/vmimport.inspect":      "it only calls virt/image.InspectFully",

	"node/sanpools.Pools.Inspect": "it only asks nodes",
	"node/sanpools.Pools.inspect": "wipefs and LVM read the LUN",

	"virt/vmimport/v2v.ParseStaticAddress": "it splits a flag for net.ParseMAC and netip",

	"internal/ovf.Parse":               "FuzzDescriptors",
	"virt/vmimport.parseVMX":           "FuzzDescriptors",
	"virt/vmimport.parseXVA":           "FuzzDescriptors",
	"virt/vmimport.parseVMDKParts":     "FuzzDescriptors",
	"virt/vmimport.parseRBDAddress":    "FuzzDescriptors",
	"virt/vmimport.parseXVAArchive":    "FuzzXVAArchive",
	"virt/vmimport.parseSparseExtent":  "FuzzSparseExtent",
	"virt/vmimport.parseProxmoxVolume": "FuzzDescriptors",

	"internal/bmc.ParseAddress": "FuzzParseAddress",

	"virt/libvirt/changes.Decode": "FuzzDecode",

	"httpapi/volume.limits.UnmarshalJSON":         "FuzzLimits",
	"httpapi/compute.call.decodeCreate":           "FuzzCreateServer",
	"httpapi/compute.decodeUserData":              "FuzzCreateServer",
	"httpapi/compute.decodeBase64":                "FuzzCreateServer",
	"httpapi/compute.optionalText.UnmarshalJSON":  "as flexText",
	"httpapi/compute.flexText.UnmarshalJSON":      "FuzzAction",
	"httpapi/compute.flexAny.UnmarshalJSON":       "FuzzAction",
	"httpapi/identity.scopeInput.UnmarshalJSON":   "FuzzAuthRequest",
	"httpapi/identity.projectInput.UnmarshalJSON": "FuzzInputs",
	"httpapi/identity.userInput.UnmarshalJSON":    "FuzzInputs",
	"virt/libvirt.parseMap":                       "FuzzParseMap",
	"virt/sim.decodeQCOW2":                        "FuzzDecodeQCOW2",
	"hostnet/services.parseFrame":                 "FuzzFrame",
	"hostnet/services.parseQuery":                 "FuzzQuery",
	"cli.parsePrefixes":                           "the operator's own settings", "cli.parseBridges": "the operator's own settings", "cli.parseTraits": "the operator's own settings",
	"cli.parseCondition":                 "the user's own command line",
	"cli.parseForwarders":                "the operator's own settings",
	"cli.parseOptionalAddress":           "the operator's own settings",
	"httpapi/network/trace.parseAddress": "addresses that Apply has checked",
	"node/backupfiles.parsePath":         "FuzzEscape",
	"node/backupfiles.parseStats":        "FuzzParseStats",
	"node/network.parseAddress":          "addresses that Apply has checked",
	"node/network.parsePrefix":           "addresses that Apply has checked",
	"node/setaside.parseName":            "the names that this node gave its files",
	"node/shareddir.parseStamp":          "one number, which strconv reads",
	"node/blockdiff.decode":              "FuzzDecode",
	"node/network.parseMAC":              "addresses that Apply has checked",
	"cluster.Hash.UnmarshalBinary":       "FuzzDecodeEntry", "cluster.parsePools": "addresses that Apply has checked",
	"cluster.decodeCommand": "FuzzDecodeEntry", "cluster.DecodeEntry": "FuzzDecodeEntry",
	"cluster.rawItem.UnmarshalCBOR": "FuzzDecodeEntry",
	"cluster.decode":                "FuzzDecodeEntry", "cluster.decodeRecord": "FuzzReadState",
	"cluster.DecodeBackupDescription":                 "FuzzDecodeBackupDescription",
	"cluster.DecodeSavedProject":                      "FuzzDecodeSavedProject",
	"cluster.ParseCustomSize":                         "FuzzParseCustomSize",
	"internal/rbd.decodeOSDMap":                       "FuzzDecodeOSDMap",
	"cli.parseCephINI":                                "FuzzParseCephINI",
	"cli.cloudNetwork.UnmarshalJSON":                  "json.Unmarshal alone",
	"client/importer.glanceImage.UnmarshalJSON":       "json.Unmarshal alone",
	"cli.cloudPort.UnmarshalJSON":                     "json.Unmarshal alone",
	"node/cephfence.parseOrphanedSenders":             "FuzzParseOrphanedSenders",
	"raftfsm.decodeFrame":                             "FuzzDecodeFrame",
	"hostnet/vswitch.decodeConnections":               "FuzzDecodeConnections",
	"internal/usertext.decodeBlocks":                  "FuzzCABundle",
	"internal/usertext.decodeDER":                     "FuzzCABundle",
	"internal/usertext.parseMapping":                  "FuzzYAML",
	"node/apicert.Files.parse":                        "FuzzParsePair",
	"gossip.decodeAdvert":                             "FuzzDecodeAdvert",
	"httpapi/compute.decodeAction":                    "FuzzAction",
	"httpapi/compute.parseTime":                       "FuzzParseTime",
	"httpapi/consoleproxy.ParseOrigin":                "FuzzParseOrigin",
	"httpapi/volume.decodeBackupRecord":               "FuzzDecodeBackupRecord",
	"httpapi/clusterapi.RestoreNetwork.UnmarshalJSON": "json.Unmarshal alone",
	"httpapi/volume.parseTime":                        "time.Parse alone",
	"httpapi/identity.decodeClaims":                   "FuzzToken",
	"httpapi/identity.decodeDomain":                   "a plain record by rest.Decode",
	"httpapi/identity.decodeGroup":                    "a plain record by rest.Decode",
	"httpapi/identity.decodeRole":                     "a plain record by rest.Decode",
	"httpapi/identity.decodeSecret":                   "FuzzDecodeSecret",
	"httpapi/identity.decodeUser":                     "FuzzInputs",
	"httpapi/identity.parsePHC":                       "FuzzParsePHC",
	"httpapi/image.inspect":                           "FuzzInspect",
	"httpapi/image.parseFilter":                       "FuzzSplitList",
	"httpapi/image.parseFlag":                         "strconv.ParseBool",
	"httpapi/image.parseOperation":                    "FuzzParsePatch",
	"httpapi/image.parsePage":                         "texts that rest.Page checks",
	"httpapi/image.parsePatch":                        "FuzzParsePatch",
	"httpapi/image.parsePointer":                      "FuzzParsePatch",
	"httpapi/image.parseRange":                        "FuzzParseRange",
	"httpapi/image.parseSize":                         "FuzzSplitList",
	"httpapi/image.parseTime":                         "FuzzSplitList",
	"httpapi/osapi.Decode":                            "FuzzCreateServer",
	"httpapi/osapi.Versions.Parse":                    "FuzzParseVersion",
	"httpapi/osapi.FlexInt.UnmarshalJSON":             "FuzzLimits",
	"httpapi/osapi.OptionalInt.UnmarshalJSON":         "FuzzAction",
	"httpapi/osapi.FlexBool.UnmarshalJSON":            "FuzzAction",
	"httpapi/network.parseCIDR":                       "FuzzRequests",
	"httpapi/peer.decodeParts":                        "FuzzDecodeParts",
	"httpapi/peer.parseHash":                          "FuzzRouter",
	"httpapi/rest.Decode":                             "FuzzDecode",
	"httpapi/rest.DecodeStrict":                       "FuzzDecode",
	"httpapi/rest.DecodeWrapped":                      "FuzzDecode",
	"httpapi/rest.ParsePage":                          "FuzzListServers",
	"httpapi/schema.Parse":                            "FuzzCheck",
	"httpapi/schema.parse":                            "FuzzCheck",
	"httpapi/schema.parseObject":                      "FuzzCheck",
	"httpapi/volume.call.decodeQos":                   "FuzzTypes",
	"node/failpoint.parse":                            "FuzzParse",
	"node/failpoint.parseAction":                      "FuzzParse",
	"node/usage.decodeHistories":                      "FuzzDecodeHistories",
	"node/pki.ParseCA":                                "FuzzParseAuthority",
	"node/pki.ParseJoinToken":                         "FuzzParseJoinToken",
	"node/pki.ParseTrusted":                           "FuzzParseAuthority",
	"placement.parseVersion":                          "FuzzNewRequest",
	"raftfsm.checkPages":                              "FuzzCheckPages",
	"raftfsm.inspect":                                 "FuzzCheckPages",
	"raftfsm.parseTrailer":                            "FuzzParseAnchor",
	"raftfsm.logStore.readTrailer":                    "FuzzParseAnchor",
	"raftfsm.readPreamble":                            "FuzzReadPreamble",
	"raftfsm.decodeAfter":                             "FuzzDecodeEntry",
	"raftfsm.unseal":                                  "FuzzUnseal",
	"virt/disk.Inspect":                               "FuzzReadQCOW2",
	"virt/disk.parseRelease":                          "the kernel's own name for its release",
	"client.decodePage":                               "FuzzDecodePage",
	"virt/disk.parseInfo":                             "FuzzParseInfo",
	"virt/image.InspectFully":                         "FuzzInspect",
	"virt/image.inspect":                              "FuzzInspect",
	"virt/image.Inspect":                              "FuzzInspect",
	"virt/image/chunk.ParseManifest":                  "FuzzParseManifest",
	"virt/image/chunk.parseHash":                      "names of files that this node made",
	"virt/libvirt.decodeBootRecord":                   "FuzzDecodeBootRecord",
	"virt/libvirt.decodeStamp":                        "FuzzDecodeStamp",
	"virt/libvirt.parseDescriptor":                    "FuzzParseDescriptor",
	"cluster.ParseWord":                               "FuzzPropertyValues",
	"cluster.ParseBool":                               "FuzzPropertyValues",
	"cluster.ParseNumber":                             "FuzzPropertyValues",
	"virt/libvirt.parseID":                            "uuid.Parse",
	"virt/libvirt.parseSlots":                         "FuzzParseSlots",
	"internal/guestid.parseName":                      "FuzzPlaceNICs",
	"virt/libvirt.parseView":                          "FuzzParseView",
	"virt/sim.decodeDisk":                             "FuzzDecodeQCOW2",
	"virt/sim.decodeData":                             "FuzzDecodeQCOW2",
	"virt/nbd.request.decodeChunk":                    "FuzzPeer",
	"internal/hostdisk.parseSMART":                    "FuzzParseSMART",
	"virt/sim.parseEntry":                             "FuzzParseJournal",
	"virt/sim.parseJournal":                           "FuzzParseJournal",
	"virt/sim.parseNotes":                             "FuzzParseNotes",
}

// Whoever writes a function that reads what others send names the test that throws anything at it.
func TestSecurity_EveryDecoderIsFuzzed(t *testing.T) {
	all := sources(t)
	fuzzed := map[string]bool{}
	for _, s := range all {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test && strings.HasPrefix(f.Name.Name, "Fuzz") {
				fuzzed[f.Name.Name] = true
			}
		}
	}
	there := map[string]bool{}
	for _, s := range all {
		if s.test || s.folder == "e2e" || strings.HasPrefix(s.folder, "e2e/") || strings.HasSuffix(path.Base(s.folder), "test") {
			continue
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || !decoderName.MatchString(f.Name.Name) {
				continue
			}
			name := decoderOf(s.folder, f)
			there[name] = true
			test, known := decoders[name]
			switch {
			case !known:
				t.Errorf("%s: %s reads what others may have written: name its fuzz test in decoders (decoders_test.go), or say there why it needs none", s.at(f.Pos()), name)
			case strings.HasPrefix(test, "Fuzz") && !fuzzed[test]:
				t.Errorf("%s is said to be fuzzed by %s, which does not exist", name, test)
			}
		}
	}
	for name := range decoders {
		if !there[name] {
			t.Errorf("decoders (decoders_test.go) names %s, which does not exist any more: take it out", name)
		}
	}
}

// decoderOf names a function by its folder, its receiver and itself.
func decoderOf(folder string, f *ast.FuncDecl) string {
	name := f.Name.Name
	if f.Recv != nil {
		of := f.Recv.List[0].Type
		if star, ok := of.(*ast.StarExpr); ok {
			of = star.X
		}
		if id, ok := of.(*ast.Ident); ok {
			name = id.Name + "." + name
		}
	}
	return folder + "." + name
}
