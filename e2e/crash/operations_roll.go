package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const rollPath = "/cluster/v1/roll"

// upgradeHook notes its start and its end in one file for all nodes.
const upgradeHook = `#!/bin/sh
echo start >>"$0.runs"
sleep 0.2
echo end >>"$0.runs"
`

// rollOperation upgrades all nodes. The trial's server must not notice.
func rollOperation() operation {
	return operation{name: "roll", action: "create", do: step{rollUpgrade, ""}, done: active, memory: true,
		points: "roll/", scope: "upgrade", anyNode: true, few: 1}
}

// hooks is the directory with the hooks of all nodes.
func (t *testCluster) hooks() string { return filepath.Join(t.dir, "hooks") }

// rollUpgrade checks that a roll ends without an operator, and runs one hook for each node, one at a time.
func rollUpgrade(ctx context.Context, p *trial) error {
	t := p.runner.cluster
	hook := filepath.Join(t.hooks(), "upgrade")
	if err := errors.Join(os.RemoveAll(t.hooks()), os.Mkdir(t.hooks(), 0o700), os.WriteFile(hook, []byte(upgradeHook), 0o700)); err != nil {
		return err
	}
	if err := t.api.post(ctx, rollPath, map[string]any{"roll": clusterapi.NewRoll{Kind: "upgrade", TimeoutSeconds: 60}}, nil); err != nil {
		return err
	}
	var got struct{ Roll clusterapi.Roll }
	err := t.poll(ctx, func() error {
		err := t.api.get(ctx, rollPath, &got)
		if err == nil && got.Roll.Status == "running" {
			err = errors.New("it has not ended")
		}
		return err
	})
	if err != nil || got.Roll.Status != "done" {
		return errors.Join(fmt.Errorf("the roll is %+v", got.Roll), err, t.api.post(ctx, rollPath+"/cancel", nil, nil))
	}
	runs, err := os.ReadFile(hook + ".runs")
	if err == nil && string(runs) != strings.Repeat("start\nend\n", len(t.peers)) {
		err = fmt.Errorf("the hooks of %d nodes wrote %q", len(t.peers), runs)
	}
	return err
}
