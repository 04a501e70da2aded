package volumes

func withSecret(from Source, secret []byte) Source {
	from.Encrypted, from.Secret = secret != nil, secret
	return from
}

// revert creates a volume from a snapshot that has its passphrase.
func (s subject) revert(to Ref, n SnapshotRef, bytes int64) error {
	from, err := s.b.ReadSnapshot(n)
	s.must(err)
	return Copy(s.Context(), s.b, to, withSecret(from, to.Secret), bytes)
}
