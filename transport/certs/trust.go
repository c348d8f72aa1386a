package certs

import (
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
)

// TrustRules are the entries of an IceSSL.TrustOnly property.
type TrustRules []trustRule

// trustRule matches the subjects that have all of its attributes.
type trustRule struct {
	reject     bool
	attributes []attribute
}

type attribute struct{ oid, value string }

// attributeOIDs are OpenSSL's short names, in upper case.
var attributeOIDs = map[string]string{
	"CN": "2.5.4.3", "SN": "2.5.4.4", "SERIALNUMBER": "2.5.4.5", "C": "2.5.4.6", "L": "2.5.4.7", "ST": "2.5.4.8",
	"STREET": "2.5.4.9", "O": "2.5.4.10", "OU": "2.5.4.11", "TITLE": "2.5.4.12", "POSTALCODE": "2.5.4.17", "GN": "2.5.4.42",
	"UID": "0.9.2342.19200300.100.1.1", "DC": "0.9.2342.19200300.100.1.25", "EMAILADDRESS": "1.2.840.113549.1.9.1",
}

var (
	// trustAttribute captures the negation, type, quoted or bare value, and separator.
	trustAttribute = regexp.MustCompile(`^\s*(!?)\s*(\w+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|((?:\\.|[^,;"\\=+<>#])*?))\s*([,;]|$)`)
	trustEscape    = regexp.MustCompile(`\\([[:xdigit:]]{2}|.)`)
)

// ParseTrustRules reads distinguished names as in RFC 2253, separated by
// semicolons. A name that begins with ! rejects the subjects it matches.
// Multi-valued and BER-encoded attributes are an error.
func ParseTrustRules(text string) (TrustRules, error) {
	var rules TrustRules
	for first := true; strings.TrimSpace(text) != ""; {
		m := trustAttribute.FindStringSubmatch(text)
		if m == nil || m[1] != "" && !first {
			return nil, fmt.Errorf("expected TYPE=VALUE at %q", text)
		}
		oid := attributeOIDs[strings.ToUpper(m[2])]
		if oid == "" {
			return nil, fmt.Errorf("unknown attribute type %q", m[2])
		}
		if first {
			rules = append(rules, trustRule{reject: m[1] != ""})
		}
		rule := &rules[len(rules)-1]
		value := trustEscape.ReplaceAllStringFunc(m[3]+m[4], unescapePair)
		rule.attributes = append(rule.attributes, attribute{oid, value})
		text, first = text[len(m[0]):], m[5] == ";"
	}
	return rules, nil
}

func unescapePair(pair string) string {
	if b, err := hex.DecodeString(pair[1:]); err == nil {
		return string(b)
	}
	return pair[1:]
}

// admit reports whether no rule rejects the subject and, if there are accepting
// rules, one of them matches.
func (rules TrustRules) admit(subject []pkix.AttributeTypeAndValue) bool {
	restricted, accepted := false, false
	for _, r := range rules {
		match := r.matches(subject)
		if r.reject && match {
			return false
		}
		restricted, accepted = restricted || !r.reject, accepted || match
	}
	return accepted || !restricted
}

// matches follows Ice: if the subject repeats a type, every value must be equal.
func (r trustRule) matches(subject []pkix.AttributeTypeAndValue) bool {
	for _, want := range r.attributes {
		found := false
		for _, has := range subject {
			if has.Type.String() != want.oid {
				continue
			}
			found = has.Value == want.value
			if !found {
				break
			}
		}
		if !found {
			return false
		}
	}
	return true
}
