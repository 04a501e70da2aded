package cli

import (
	"fmt"
	"io"

	"github.com/kilonova/kilonova/internal/usertext"
)

// readCAFile reads CA certificates from a file, or from standard input for "-", and returns them as PEM.
func readCAFile(stdin io.Reader, path string) (string, error) {
	data, err := readAtMost(stdin, path, usertext.MaxFileSize)
	if err != nil {
		return "", err
	}
	bundle, err := usertext.CABundle([]byte(data))
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return bundle, nil
}
