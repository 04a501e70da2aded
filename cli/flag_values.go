package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kilonova/kilonova/internal/usertext"
)

// These lists name the kinds of flags that their Go types do not tell. A test of the command tree checks them.
var (
	// keywordFlags take one of a few lower-case words, which users may type in any case. So does a flag with choices.
	keywordFlags = strings.Fields(`api-tls boot-order by cdrom-bus container-format cpu-mode disk-bus driver firmware lease-expiry link
		log-format log-level model nested network-defaults nic-model output placement protocol range rebalance replica-sync scsi-model
		secure-boot tunnel-encryption virt-type vnic-type voter`)

	// durationFlags are strings that take a length of time.
	durationFlags = strings.Fields(`cold-start-wait delay lease-dead lease-freeze lease-kill lease-stop recycle-bin shutdown-timeout
		start-delay tunnel-key-lifetime`)

	// objectFlags name one object, unless they are lists. A second one is refused, because the first would be dropped.
	objectFlags = strings.Fields(`backup-target catalog copy-from default-project discard domain drive drivers external-gateway external-network failover
		flavor for-copies-of from from-snapshot group host id image key-name load-balancer lost-server network node object pool port
		project remote remote-group role server snapshot subnet tag target template to type user volume volume-type`)

	// objectFlagExceptions have the name of the other kind.
	objectFlagExceptions = []string{
		"backup list --schedule", "backup files --to", "backup restore --to", "flavor create --id", "mail add --from", "server backup --type",
	}
)

func namesObject(cmd *cobra.Command, f *pflag.Flag) bool {
	_, many := f.Value.(pflag.SliceValue)
	return !many && f.Value.Type() != "bool" &&
		slices.Contains(objectFlags, f.Name) != slices.Contains(objectFlagExceptions, pathOf(cmd)+" --"+f.Name)
}

// acceptUserText makes the flags of a command read booleans, numbers, durations and keywords as package
// usertext does, and sizes with units. Variables and configuration files set these same flags, so all three agree.
func acceptUserText(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		switch f.Value.(type) {
		case userValue, userValues:
			return
		}
		canonical := canonicalForm(f)
		if namesObject(cmd, f) {
			canonical = onlyOne(canonical)
		}
		if many, ok := f.Value.(pflag.SliceValue); ok && canonical != nil {
			f.Value = userValues{userValue{f.Value, canonical}, many}
		} else if canonical != nil {
			f.Value = userValue{f.Value, canonical}
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
}

// onlyOne refuses a text that differs from an earlier one. canonical may be nil.
func onlyOne(canonical func(string) (string, error)) func(string) (string, error) {
	var first *string
	return func(text string) (_ string, err error) {
		if canonical != nil {
			text, err = canonical(text)
		}
		if first = cmp.Or(first, &text); err == nil && *first != text {
			err = fmt.Errorf("this command takes only one, and %q was given before", *first)
		}
		return text, err
	}
}

// userValues is a userValue for a flag that takes a list.
type userValues struct {
	userValue
	pflag.SliceValue
}

// userValue is a flag's value that rewrites the user's text before the flag reads it.
type userValue struct {
	pflag.Value
	canonical func(text string) (string, error)
}

func (v userValue) Set(text string) error {
	text, err := v.canonical(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

// canonicalForm returns what rewrites text for a flag, or nil if the flag takes text as it is.
func canonicalForm(f *pflag.Flag) func(string) (string, error) {
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return func(text string) (string, error) {
			b, err := usertext.Bool(text)
			return strconv.FormatBool(b), err
		}
	case sizeUnit(f) != "":
		return withoutPlus(func(text string) (string, error) { return readSize(text, sizeUnit(f)) })
	case strings.HasPrefix(kind, "int") && strings.HasSuffix(f.Name, "days"):
		return withoutPlus(func(text string) (string, error) {
			days, err := usertext.Days(text)
			return strconv.FormatInt(days, 10), err
		})
	case slices.Contains([]string{"int", "int64", "uint", "uint32", "uint64"}, kind):
		return withoutPlus(func(text string) (string, error) {
			n, err := usertext.Int(text)
			if err == nil && n < 0 && strings.HasPrefix(kind, "u") {
				err = fmt.Errorf("%q is negative", text)
			}
			return strconv.FormatInt(n, 10), err
		})
	case kind == "float64":
		return func(text string) (string, error) {
			x, err := usertext.Float(text)
			return strconv.FormatFloat(x, 'g', -1, 64), err
		}
	case kind == "duration":
		if f.DefValue == "0s" {
			f.DefValue = "0" // The help leaves out this default, as it does for a plain duration flag.
		}
		return canonicalDuration
	case kind == "string" && slices.Contains(durationFlags, f.Name):
		return func(text string) (string, error) {
			if d, err := canonicalDuration(text); err == nil {
				return d, nil
			}
			return text, nil // It may be a word such as "default". The command or the cluster refuses any other.
		}
	case kind == "string" && slices.Contains(keywordFlags, f.Name):
		return func(text string) (string, error) { return strings.ToLower(strings.TrimSpace(text)), nil }
	case f.Annotations[choicesOf] != nil:
		return func(text string) (string, error) {
			items := strings.Split(text, ",")
			for i, item := range items {
				if lower := strings.ToLower(strings.TrimSpace(item)); slices.Contains(f.Annotations[choicesOf], lower) {
					items[i] = lower
				}
			}
			return strings.Join(items, ","), nil
		}
	}
	return nil
}

// withoutPlus refuses a number with a plus sign, which Proxmox and qemu-img read as that much more.
func withoutPlus(canonical func(string) (string, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		if strings.HasPrefix(strings.TrimSpace(text), "+") {
			return "", errors.New("nothing is added to the present value: give the new total, without a plus sign")
		}
		return canonical(text)
	}
}

// canonicalDuration returns a length of time in the form that Go's flags and the cluster read.
func canonicalDuration(text string) (string, error) {
	d, err := usertext.Duration(text)
	return d.String(), err
}
