package disk

import (
	"context"
	"errors"
	"fmt"
)

// ConvertFromLUKS writes the content of the encrypted disk at from to a raw file at path. If path
// exists, the error wraps fs.ErrExist and the file is left alone.
func ConvertFromLUKS(ctx context.Context, from, path string, passphrase []byte) error {
	err := errors.Join(checkSource(from), checkPaths(path))
	if err == nil {
		err = whole(path, func(temp string) error {
			return withSecret(passphrase, func(object string) error {
				return runConvert(ctx, from, Raw, temp, "--object", object, "-O", string(Raw), "--image-opts", "--",
					luksOptions(from), temp)
			})
		})
	}
	if err != nil {
		return fmt.Errorf("decrypt %s to %s: %w", from, path, err)
	}
	return nil
}
