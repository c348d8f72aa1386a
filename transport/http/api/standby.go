package api

// Standby is the mode of the cluster's route manager.
type Standby struct {
	// On is true if no node sends route tables to RMR applications.
	On bool `json:"on"`
}
