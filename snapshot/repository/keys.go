package repository

import (
	"bytes"
	"errors"

	"filippo.io/age"
)

// ParseIdentities parses age identities.
func ParseIdentities(raw []byte) ([]age.Identity, error) {
	ids, err := age.ParseIdentities(bytes.NewReader(raw))
	if err != nil {
		return nil, errors.New("the file contains no valid age identities") // the cause may quote a secret
	}
	return ids, nil
}

// ParseRecipients parses age recipients, one per line.
func ParseRecipients(raw []byte) ([]age.Recipient, error) {
	return age.ParseRecipients(bytes.NewReader(raw))
}
