package fsm

import (
	"context"
	"net/netip"

	"floe/topics"
	"floe/topics/access"
)

// Author is the client of a change, with the access that it had on the node that permitted the change. It needs [Version8].
type Author struct {
	// Name and Admin are those of [access.Client].
	Name  string `codec:"n,omitempty"`
	Admin bool   `codec:"a,omitempty"`
	// Address is the client's IP address, if its access depends on that.
	Address string `codec:"ip,omitempty"`
	// Open is set if the client has access because the cluster has no token.
	Open bool `codec:"o,omitempty"`
	// Certificate and Issued describe the certificate that identifies the client, if any.
	Certificate string `codec:"c,omitempty"`
	Issued      int64  `codec:"s,omitempty"`
	// Access is the result of [View.AccessOf].
	Access topics.Digest `codec:"d"`
}

// AccessOf returns a digest of all that decides on the author's access. It reads only Tokens and Grants.
func (v *View) AccessOf(a Author) topics.Digest {
	addr, _ := netip.ParseAddr(a.Address) // an unknown address is anonymous
	permissions := v.Grants.For(access.Client{Name: a.Name, Addr: addr, Admin: a.Admin})
	return topics.Hash("author", func(w *topics.RecordWriter) {
		if name, isToken := access.TokenName(a.Name); isToken {
			token, _ := v.tokenNamed(name)
			for _, s := range token.secrets() {
				w.Text(string(s.Hash))
			}
		}
		if a.Open && v.HasRights() {
			w.Text("needs a token")
		}
		if a.Certificate != "" && v.Grants.Revokes(a.Name, topics.Credential{ID: a.Certificate, Issued: a.Issued}) {
			w.Text("revoked")
		}
		if a.Address != "" && v.Grants.For(access.Client{Addr: addr}) != nil {
			w.Text("limited address")
		}
		if permissions == nil {
			return
		}
		grant := permissions.Grant()
		for _, patterns := range [][]string{grant.Publish, grant.Subscribe, grant.Manage} {
			w.Uint(uint64(len(patterns)))
			for _, p := range patterns {
				w.Text(p)
			}
		}
	})
}

type authorKey struct{}

// WithAuthor adds the client to a context of [WithAuthority].
func WithAuthor(ctx context.Context, a *Author) context.Context {
	return context.WithValue(ctx, authorKey{}, a)
}

// AuthorIn returns the client of [WithAuthor], or nil if ctx has no authority or the cluster version cannot carry an author.
func (v *View) AuthorIn(ctx context.Context) *Author {
	if v.Version < Version8 || v.AuthorityIn(ctx) == 0 {
		return nil
	}
	a, _ := ctx.Value(authorKey{}).(*Author)
	return a
}

// CheckAuthor is like [View.CheckAuthority], but passes if the author's own access is unchanged. The author may be nil.
func (v *View) CheckAuthor(index uint64, a *Author) error {
	err := v.CheckAuthority(index)
	if err != nil && a != nil && v.AccessOf(*a) == a.Access {
		return nil
	}
	return err
}
