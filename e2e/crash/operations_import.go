package crash

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/sparse"
)

// An imported disk is sent in two requests of two frames each.
const (
	importFrameBytes = 64 << 10
	importPartBytes  = 2 * importFrameBytes
	importDiskBytes  = 2 * importPartBytes
)

// importOperation imports a disk into a volume. The trial's server must not notice.
func importOperation() operation {
	return operation{name: "import-disk", action: "create", before: []step{{makeVolume, ""}, {volumeFree, ""}}, do: step{importDisk, ""},
		done: active, memory: true, anyNode: true}
}

// importDisk sends a disk and compares the volume with it. Only an injected error may make the
// user run the import again.
func importDisk(ctx context.Context, p *trial) error {
	disk := make([]byte, importDiskBytes)
	rand.Read(disk)
	err := sendDisk(ctx, p, disk)
	if err != nil && p.crashCase.Fault == failing {
		err = sendDisk(ctx, p, disk)
	}
	if err != nil {
		return err
	}
	files := p.runner.cluster.volumeFiles(p.extra)
	if len(files) != 1 || !bytes.Equal(readRange(files[0], 0, importDiskBytes), disk) {
		return fmt.Errorf("the files %q of volume %s do not hold the imported disk", files, p.extra)
	}
	return volumeFree(ctx, p)
}

// sendDisk makes the requests of "kilonova import", and continues at the last checkpoint as that does.
func sendDisk(ctx context.Context, p *trial, disk []byte) error {
	path := "/cluster/v1/volumes/" + p.extra + "/import"
	state := struct {
		Import clusterapi.VolumeImport `json:"import"`
	}{clusterapi.VolumeImport{Source: p.name}}
	if err := p.api().ask(ctx, http.MethodPut, path, state, &state); err != nil || state.Import.Done {
		return err
	}
	if err := volumeIs(ctx, p, string(cluster.VolumeImporting)); err != nil {
		return err
	}
	for !state.Import.Done {
		if at := state.Import.Written; at < importDiskBytes {
			middle, end := at+importFrameBytes, at+importPartBytes
			stream := sparse.Append(sparse.Append(nil, disk[at:middle], at), disk[middle:end], middle)
			if err := p.api().ask(ctx, http.MethodPut, path+"/data", clusterapi.Bytes(stream), nil); err != nil {
				return err
			}
			state.Import.Written = end
		}
		state.Import.Done = state.Import.Written >= importDiskBytes
		if err := p.api().ask(ctx, http.MethodPut, path, state, nil); err != nil {
			return err
		}
	}
	return nil
}
