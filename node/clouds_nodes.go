package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
)

// The node that has the administrator's clouds.yaml maintains one line in it: the addresses that
// the command line tries when auth_url is down. Other OpenStack clients ignore the key.
const (
	nodesKey    = "kilonova_nodes"
	nodesMarker = "# The node updates this line while it has this comment."

	// cloudsInterval is the shortest time between two checks of the list.
	cloudsInterval = 500 * time.Millisecond
)

// maintainClouds keeps the list of nodes in clouds.yaml current until ctx ends.
func (n *node) maintainClouds(ctx context.Context) {
	path := CloudsFile(n.cfg.DataDir)
	if path == "" || !n.cfg.APITLS {
		return
	}
	var listed []string
	for {
		view, changed := n.state.Latest()
		if !slices.Equal(clusterapi.FallbackAddresses(view, n.members.Members()), listed) {
			// A node that has just started may have an old view, which must not shorten the list.
			if view, err := n.state.Read(ctx); err == nil {
				listed = clusterapi.FallbackAddresses(view, n.members.Members())
				if err := saveNodeList(path, listed); err != nil {
					n.cfg.Log.Warn("failed to list the other nodes in clouds.yaml, will retry when the nodes change", "path", path, "err", err)
				}
			} else {
				changed = nil
			}
		}
		if !backoff.Sleep(ctx, cloudsInterval) {
			return
		}
		if changed == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// saveNodeList updates the list in a file, and keeps the file's owner, mode and ACL. It leaves a file
// alone that the operator has deleted or made read-only.
func saveNodeList(path string, addresses []string) error {
	path, err := filepath.EvalSymlinks(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o200 == 0 {
		return err
	}
	before, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	after, err := withNodeList(string(before), addresses)
	if err != nil || after == string(before) {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name())
	_, err = tmp.WriteString(after)
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		err = errors.Join(err, tmp.Chown(int(owner.Uid), int(owner.Gid)))
	}
	if err := errors.Join(err, tmp.Chmod(info.Mode().Perm()), copyACL(path, tmp), tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if now, err := os.ReadFile(path); err != nil || string(now) != string(before) {
		return errors.Join(errors.New("the file was changed by another program"), err)
	}
	return durable.Rename(tmp.Name(), path)
}

// aclAttribute is the extended attribute that holds a file's POSIX ACL.
const aclAttribute = "system.posix_acl_access"

// copyACL gives a file the ACL of another. Without it, the group bits of the mode, which are the
// ACL's mask, would open the file to its owning group.
func copyACL(from string, to *os.File) error {
	acl := make([]byte, 64<<10) // the largest extended attribute
	n, err := syscall.Getxattr(from, aclAttribute, acl)
	if errors.Is(err, syscall.ENODATA) || errors.Is(err, syscall.ENOTSUP) {
		return nil
	} else if err != nil {
		return err
	}
	return syscall.Setxattr(to.Name(), aclAttribute, acl[:n], 0)
}

// withNodeList returns the text of a clouds.yaml with one line added or replaced. All other bytes
// stay as they are. A list without the marker is the operator's and also stays.
func withNodeList(text string, addresses []string) (string, error) {
	name, cloud, err := ownCloud(text)
	if err != nil || cloud == nil {
		return text, err
	}
	lines := strings.SplitAfter(text, "\n")
	from, to := name.Line, name.Line // the lines to replace, counted from 0
	if key, _ := yamlEntry(cloud, nodesKey); key != nil {
		if from, to = key.Line-1, key.Line; to > len(lines) || !strings.Contains(lines[from], nodesMarker) {
			return text, nil
		}
	} else if len(addresses) < 2 {
		return text, nil
	}
	unsupported := fmt.Errorf("the cloud %s is not written with one key on each line", CloudName)
	if cloud.Style == yaml.FlowStyle || len(cloud.Content) == 0 || to > len(lines) {
		return text, unsupported
	}
	end := "\n"
	if strings.HasSuffix(lines[0], "\r\n") {
		end = "\r\n"
	}
	indent := strings.Repeat(" ", cloud.Content[0].Column-1)
	line := fmt.Sprintf(`%s%s: ["%s"] %s%s`, indent, nodesKey, strings.Join(addresses, `", "`), nodesMarker, end)
	edited := strings.Join(slices.Replace(lines, from, to, line), "")
	if _, cloud, err = ownCloud(edited); err != nil {
		return text, unsupported
	}
	if _, list := yamlEntry(cloud, nodesKey); list == nil || len(list.Content) != len(addresses) {
		return text, unsupported
	}
	return edited, nil
}

// ownCloud finds the key and the value of the cloud that `node init` wrote. Both are nil if the
// operator has renamed or removed it.
func ownCloud(text string) (name, cloud *yaml.Node, err error) {
	var doc yaml.Node
	if yaml.Unmarshal([]byte(text), &doc) != nil {
		return nil, nil, errors.New("the file is not valid YAML") // The library's error may quote the password.
	}
	if len(doc.Content) == 0 {
		return nil, nil, nil
	}
	_, all := yamlEntry(doc.Content[0], "clouds")
	if name, cloud = yamlEntry(all, CloudName); cloud == nil || cloud.Kind != yaml.MappingNode {
		return nil, nil, nil
	}
	return name, cloud, nil
}

func yamlEntry(mapping *yaml.Node, name string) (key, value *yaml.Node) {
	if mapping == nil || mapping.Kind != yaml.MappingNode {
		return nil, nil
	}
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == name {
			key, value = mapping.Content[i], mapping.Content[i+1]
		}
	}
	return key, value
}
