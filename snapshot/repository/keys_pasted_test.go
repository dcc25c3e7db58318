package repository_test

import (
	"strings"
	"testing"

	"aead.dev/minisign"
	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func TestPastedKeysAreRead(t *testing.T) {
	t.Parallel()
	pasted := func(clean []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return []byte("\ufeff" + strings.ReplaceAll(string(clean)+"\n", "\n", " \r\n\r\n"))
	}
	id, err := age.GenerateX25519Identity()
	if got := repository.RecipientsOf(pasted([]byte(id.String()), err)); len(got) != 1 || got[0] != id.Recipient().String() {
		t.Errorf("the identity has the recipient %q", got)
	}
	if _, err := repository.ParseRecipients(pasted([]byte(id.Recipient().String()), nil)); err != nil {
		t.Error(err)
	}
	public, private, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	if keys, err := repository.ParseTrust(pasted(public.MarshalText())); err != nil || !keys[0].Equal(public) {
		t.Errorf("public key: %v", err)
	}
	if key, err := repository.ParseSigningKey(pasted(private.MarshalText()), ""); err != nil || !key.Equal(private) {
		t.Errorf("secret key: %v", err)
	}
}
