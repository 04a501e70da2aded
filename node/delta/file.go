package delta

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/durable"
)

// An index or a staging file is the magic string, a random salt, and records. A record is its length
// in 4 bytes and its content, encrypted with AES-GCM. The key follows from the secret, the salt and
// the file's name, and the nonce is the record's number. The first record is a header and the last one
// marks the end, so a file that was altered, cut short or renamed is noticed.
const (
	magic     = "kilonova delta 1\n"
	saltBytes = 32

	recordHeadBytes = 1 + 2 + 8 // kind, disk, number
	recordOverhead  = 4 + recordHeadBytes + 16
	maxRecordBytes  = repository.ChunkSize + recordOverhead
)

type recordKind byte

const (
	kindHeader  recordKind = iota + 1 // the body is JSON
	kindSegment                       // the number is that of a segment of an index; see encodeSegment
	kindZeros                         // the number is an offset, and the body a length in 8 bytes
	kindData                          // the number is an offset, and the body is written there
	kindEnd
)

type record struct {
	kind   recordKind
	disk   int // its place in the header of a staging file
	number int64
	body   []byte
}

var errDamaged = errors.New("the file is damaged")

func (d Dir) cipher(path string, salt []byte) (cipher.AEAD, error) {
	if d.Secret == "" {
		return nil, errors.New("indexes and staging files need a secret")
	}
	key, err := hkdf.Key(sha256.New, []byte(d.Secret), salt, magic+filepath.Base(path), 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func nonce(count uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 4, 12), count) }

type fileWriter struct {
	out   *bufio.Writer
	aead  cipher.AEAD
	count uint64
	buf   []byte
}

func (w *fileWriter) add(r record) error {
	b := append(slices.Grow(w.buf[:0], len(r.body)+recordOverhead), 0, 0, 0, 0, byte(r.kind))
	b = binary.BigEndian.AppendUint16(b, uint16(r.disk))
	b = append(binary.BigEndian.AppendUint64(b, uint64(r.number)), r.body...)
	w.buf = w.aead.Seal(b[:4], nonce(w.count), b[4:], nil)
	w.count++
	binary.BigEndian.PutUint32(w.buf, uint32(len(w.buf)-4))
	_, err := w.out.Write(w.buf)
	return err
}

// writeFile replaces a file durably and as a whole. fill adds the records that follow the header.
func (d Dir) writeFile(name, suffix string, header any, fill func(*fileWriter) error) error {
	path, err := d.path(name, suffix)
	if err != nil {
		return err
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	aead, err := d.cipher(path, salt)
	if err != nil {
		return err
	}
	head, err := json.Marshal(header)
	if err != nil {
		return err
	}
	if err := d.create(); err != nil {
		return err
	}
	f, err := os.OpenFile(path+tempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	w := &fileWriter{out: bufio.NewWriter(f), aead: aead}
	_, _ = w.out.Write(append([]byte(magic), salt...)) // The next write repeats an error.
	if err := w.add(record{kind: kindHeader, body: head}); err != nil {
		return err
	}
	if err := fill(w); err != nil {
		return err
	}
	if err := errors.Join(w.add(record{kind: kindEnd}), w.out.Flush(), f.Sync()); err != nil {
		return err
	}
	return durable.Rename(f.Name(), path)
}

func (d Dir) create() error {
	if _, err := os.Stat(d.Path); err == nil {
		return nil
	}
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(d.Path))
}

type fileReader struct {
	file  *os.File
	in    *bufio.Reader
	aead  cipher.AEAD
	count uint64
	buf   []byte
}

// openFile opens a file and reads its header. The caller closes the reader.
func (d Dir) openFile(name, suffix string, header any) (*fileReader, error) {
	path, err := d.path(name, suffix)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	r := &fileReader{file: f, in: bufio.NewReader(f)}
	if err := r.decodeHeader(d, header); err != nil {
		r.close()
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return r, nil
}

func (r *fileReader) close() { r.file.Close() }

func (r *fileReader) decodeHeader(d Dir, header any) error {
	start, err := r.read(len(magic) + saltBytes)
	if err != nil {
		return err
	}
	if string(start[:len(magic)]) != magic {
		return errDamaged
	}
	if r.aead, err = d.cipher(r.file.Name(), start[len(magic):]); err != nil {
		return err
	}
	first, err := r.decodeRecord()
	if err == nil && (first.kind != kindHeader || json.Unmarshal(first.body, header) != nil) {
		err = errDamaged
	}
	return err
}

// read returns the next n bytes, which are valid until the next call.
func (r *fileReader) read(n int) ([]byte, error) {
	r.buf = slices.Grow(r.buf[:0], n)[:n]
	_, err := io.ReadFull(r.in, r.buf)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errDamaged
	}
	return r.buf, err
}

// decodeRecord returns the next record, whose body is valid until the next call.
func (r *fileReader) decodeRecord() (record, error) {
	b, err := r.read(4)
	if err != nil {
		return record{}, err
	}
	length := binary.BigEndian.Uint32(b)
	if length > maxRecordBytes {
		return record{}, errDamaged
	}
	if b, err = r.read(int(length)); err != nil {
		return record{}, err
	}
	if b, err = r.aead.Open(b[:0], nonce(r.count), b, nil); err != nil || len(b) < recordHeadBytes {
		return record{}, errDamaged
	}
	r.count++
	return record{recordKind(b[0]), int(binary.BigEndian.Uint16(b[1:])), int64(binary.BigEndian.Uint64(b[3:])), b[recordHeadBytes:]}, nil
}

// each calls f with the remaining records, except the one that marks the end.
func (r *fileReader) each(f func(record) error) error {
	for {
		next, err := r.decodeRecord()
		if err != nil {
			return fmt.Errorf("read %s: %w", r.file.Name(), err)
		}
		if next.kind == kindEnd {
			return nil
		}
		if err := f(next); err != nil {
			return err
		}
	}
}
