package derive

import "slices"

// Programs returns the sorted data endpoints of all platform components, E2Ts and xApp instances. The caller must not
// modify the list.
func (f *Facts) Programs() []string { return f.orEmpty().programs }

// IsDataPort reports whether a known application or a subscriber receives messages at address.
func (f *Facts) IsDataPort(address string) bool {
	_, found := slices.BinarySearch(f.Programs(), address)
	return found ||
		slices.ContainsFunc(f.Subscriptions(), func(s Subscription) bool { return slices.Contains(s.Endpoints, address) })
}

func (f *Facts) listPrograms() []string {
	all := slices.Clone(f.e2ts)
	for _, c := range f.config.Components {
		all = append(all, c.Endpoint())
	}
	for _, x := range f.xapps {
		for _, in := range x.Instances {
			if checkProgram(in.Endpoint()) == nil {
				all = append(all, in.Endpoint())
			}
		}
	}
	return sorted(all)
}
