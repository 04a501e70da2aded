package repository

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// A sealed object is an encoding byte, a nonce, and the ciphertext with its tag.
const (
	encodingRaw  = 1
	encodingZstd = 2

	headerBytes  = 1 + 12
	sealOverhead = headerBytes + 16
	// bufferBytes holds a sealed chunk, and what zstd makes of one that does not compress.
	bufferBytes = ChunkSize + 4096
)

// The codecs are shared by all repositories, which limits the CPU and memory that they use.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		return must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(ChunkSize),
			zstd.WithEncoderConcurrency(min(runtime.GOMAXPROCS(0), workers))))
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		return must(zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxRecordBytes),
			zstd.WithDecoderConcurrency(min(runtime.GOMAXPROCS(0), workers))))
	})
)

func must[T any](v T, err error) T {
	if err != nil {
		panic("a constant parameter of a codec or cipher is invalid: " + err.Error())
	}
	return v
}

// sealer compresses and encrypts objects with one key.
type sealer struct{ aead cipher.AEAD }

func newSealer(key []byte) sealer { return sealer{must(cipher.NewGCM(must(aes.NewCipher(key))))} }

// additionalData binds an object to its name and encoding.
func additionalData(encoding byte, name string) []byte { return append([]byte{encoding}, name...) }

// seal returns the stored form of plain, in buf if it fits there.
func (s sealer) seal(buf []byte, name string, plain []byte) []byte {
	out := encoder().EncodeAll(plain, append(buf[:0], make([]byte, headerBytes)...))
	body := out[headerBytes:]
	out[0] = encodingZstd
	if len(body) >= len(plain) {
		out[0], body = encodingRaw, plain
	}
	nonce := out[1:headerBytes]
	rand.Read(nonce)
	return s.aead.Seal(out[:headerBytes], nonce, body, additionalData(out[0], name))
}

// unseal returns the content of a stored object. It overwrites sealed, and the result lies in
// sealed or, if it fits there, in buf.
func (s sealer) unseal(buf []byte, name string, sealed []byte) ([]byte, error) {
	if len(sealed) < sealOverhead {
		return nil, errors.New("it is truncated")
	}
	encoding, nonce, body := sealed[0], sealed[1:headerBytes], sealed[headerBytes:]
	body, err := s.aead.Open(body[:0], nonce, body, additionalData(encoding, name))
	switch {
	case err != nil:
		return nil, errors.New("its content was altered")
	case encoding == encodingRaw:
		return body, nil
	case encoding == encodingZstd:
		return decoder().DecodeAll(body, buf[:0])
	}
	return nil, fmt.Errorf("it has the unknown encoding %d", encoding)
}

// rename checks a stored object and encrypts it for another name, in place and without decompressing it.
func (s sealer) rename(from, to string, sealed []byte) ([]byte, error) {
	if len(sealed) < sealOverhead {
		return nil, errors.New("it is truncated")
	}
	encoding, nonce, body := sealed[0], sealed[1:headerBytes], sealed[headerBytes:]
	body, err := s.aead.Open(body[:0], nonce, body, additionalData(encoding, from))
	if err != nil {
		return nil, errors.New("its content was altered")
	}
	rand.Read(nonce)
	return s.aead.Seal(sealed[:headerBytes], nonce, body, additionalData(encoding, to)), nil
}

// buffers is the memory for one chunk on its way to or from the store.
type buffers struct{ plain, sealed []byte }

// bufferPool takes buffers back only after success, because a store may still use them otherwise.
var bufferPool = sync.Pool{New: func() any {
	return &buffers{make([]byte, bufferBytes), make([]byte, bufferBytes)}
}}
