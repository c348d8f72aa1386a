package api

// IceStormExport is the state of a cluster in the form that IceStorm can hold.
type IceStormExport struct {
	// File is the input for "icestormdb --import".
	File        []byte `json:"file,omitempty"`
	Topics      int    `json:"topics"`
	Links       int    `json:"links"`
	Subscribers int    `json:"subscribers"`
	// Left describes what the file lacks, and Notes what IceStorm needs in order to serve it.
	Left  []string `json:"left"`
	Notes []string `json:"notes"`
	// NeedsSortingImport is set if an icestormdb before 3.8.3 would store these names in the wrong order.
	NeedsSortingImport bool `json:"needs_sorting_import"`
}
