package charset

import (
	"bytes"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// Each file is read as it declares, and gives the same text once an editor has saved it with a byte order mark.
func TestToUTF8_UsesTheMarkOrElseTheDeclaredEncoding(t *testing.T) {
	for _, tc := range []struct{ head, text, want string }{
		{".encoding = \"GBK\"\n", "\xce\xbb", "位"}, // These bytes are also UTF-8's λ.
		{".encoding = \"windows-936-2000\"\r\n", "\xce\xbb", "位"},
		{".encoding = \"Shift_JIS\"\n", "\x95\x5c", "表"},
		{".encoding = \"windows-949-2000\"\n", "\xc7\xd1", "한"},
		{"# Disk DescriptorFile\nencoding=\"windows-1251\"\n", "\xc4\xe8\xf1\xea", "Диск"},
		{"<?xml version='1.0' encoding='ISO-8859-2'?>", "\xb3", "ł"},
		{"<?xml version='1.0' encoding='utf-16'?>", "Büro", "Büro"},
		{".encoding = \"unknown\"\n", "Büro", "Büro"},
		{"annotation = \"encoding=GBK\"\n", "λ", "λ"},
	} {
		want := tc.head + tc.want
		little, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(want)
		big, _ := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(want)
		for _, file := range []string{tc.head + tc.text, "\ufeff" + want, little, big} {
			if got := string(ToUTF8([]byte(file))); got != want {
				t.Errorf("%q becomes %q, want %q", file, got, want)
			}
		}
	}
}

func FuzzToUTF8(f *testing.F) {
	f.Add([]byte(".encoding = \"GBK\"\n\xce\xbb\xff"))
	f.Add([]byte("B\xfcro"))
	f.Add([]byte("\xff\xfea"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got := ToUTF8(file); !utf8.Valid(got) && !bytes.HasSuffix(file, got) {
			t.Errorf("%q is neither UTF-8 nor the file's own bytes", got)
		}
	})
}
