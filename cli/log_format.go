package cli

import (
	"fmt"
	"io"
	"log/slog"
)

// newLogger returns a node's logger: key=value lines for people, or a JSON object on each line.
func newLogger(to io.Writer, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("--log-level: %w", err)
	}
	switch format {
	case "text":
		return slog.New(slog.NewTextHandler(to, &slog.HandlerOptions{Level: l})), nil
	case "json":
		return slog.New(slog.NewJSONHandler(to, &slog.HandlerOptions{Level: l, ReplaceAttr: durationInSeconds})), nil
	}
	return nil, fmt.Errorf("--log-format %q is not text or json", format)
}

// durationInSeconds replaces slog's default for durations in JSON, which is nanoseconds.
func durationInSeconds(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		return slog.Float64(a.Key, a.Value.Duration().Seconds())
	}
	return a
}
