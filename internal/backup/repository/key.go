package repository

import (
	"bytes"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// Key is the recovery key of a repository, from which all its other keys are derived. Formatting a
// Key does not reveal it; Text does.
type Key [32]byte

const (
	keyPrefix        = "KNRK1"
	keyChecksumBytes = 3
	keyCharacters    = 56
	// MaxKeyText is the size of the largest text that ParseKey accepts.
	MaxKeyText = 64 << 10
)

// keyEncoding uses Crockford's alphabet, which has no I, L, O or U.
var keyEncoding = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ").WithPadding(base32.NoPadding)

// NewKey returns a random key.
func NewKey() (k Key) {
	rand.Read(k[:])
	return k
}

// Format keeps the key out of logs and errors.
func (Key) Format(f fmt.State, _ rune) { io.WriteString(f, "[recovery key]") }

// Text returns the form that people keep: KNRK1 and eight groups of seven characters.
func (k Key) Text() string {
	sum := sha256.Sum256(k[:])
	digits := keyEncoding.EncodeToString(append(k[:], sum[:keyChecksumBytes]...))
	text := keyPrefix
	for i := 0; i < len(digits); i += 7 {
		text += "-" + digits[i:i+7]
	}
	return text
}

var (
	keyStart = lazyregexp.New(`KNRK[1IL]`)
	// lookalikes are the letters that people type for digits.
	lookalikes = strings.NewReplacer("O", "0", "I", "1", "L", "1")
)

// ParseKey reads a key as Text wrote it. It ignores case, dashes, white space and other text around
// the key, and accepts UTF-8 and UTF-16 with or without a byte order mark. Its errors never repeat
// the input.
func ParseKey(text string) (Key, error) {
	if len(text) > MaxKeyText {
		return Key{}, errors.New("this is too long for a recovery key")
	}
	text = strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToUpper(r)
	}, text)
	err := errors.New("this is not a recovery key, which starts with " + keyPrefix)
	var found []Key
	for _, at := range keyStart.FindAllStringIndex(text, -1) {
		digits := text[at[1]:]
		if len(digits) < keyCharacters {
			err = fmt.Errorf("the recovery key is incomplete: it has %d of %d characters after %s",
				len(digits), keyCharacters, keyPrefix)
			continue
		}
		err = errors.New("the recovery key has a wrong checksum: check it for typing errors")
		raw, _ := keyEncoding.DecodeString(lookalikes.Replace(digits[:keyCharacters]))
		if len(raw) != len(Key{})+keyChecksumBytes {
			continue
		}
		if sum := sha256.Sum256(raw[:len(Key{})]); bytes.HasSuffix(raw, sum[:keyChecksumBytes]) {
			found = append(found, Key(raw))
		}
	}
	if len(found) == 0 {
		return Key{}, err
	}
	for _, k := range found {
		if k != found[0] {
			return Key{}, errors.New("there are several recovery keys: give only the one of this target")
		}
	}
	return found[0], nil
}

// derive returns the 32-byte key for a purpose.
func (k Key) derive(purpose string) []byte {
	out, err := hkdf.Key(sha256.New, k[:], nil, "kilonova backup 1 "+purpose, 32)
	if err != nil {
		panic("HKDF cannot derive 32 bytes: " + err.Error())
	}
	return out
}
