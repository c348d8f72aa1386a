package api

// Slice holds the Slice definitions by which nodes convert typed events to and from JSON. Without any, its lists are empty.
type Slice struct {
	Files []File `json:"files"`
	// Interfaces are the choices NAME, TOPIC=NAME and PATTERN=NAME.
	Interfaces []string `json:"interfaces"`
	// Operations are the signatures of all operations that the files define.
	Operations []string `json:"operations"`
}

// LoadSlice is a request to replace the Slice definitions.
type LoadSlice struct {
	// Files have relative names that end in .ice. An #include is looked up beside its file, and then from the top.
	Files []File `json:"files"`
	// Interfaces limit the operations to those of some interfaces: NAME for all topics, or TOPIC=NAME, or PATTERN=NAME.
	Interfaces []string `json:"interfaces,omitempty"`
	// Check requests a dry run, which only reports the changes.
	Check bool `json:"check,omitempty"`
	// IfPlan is the Plan of a dry run. The request fails if it would make other changes than that listed.
	IfPlan string `json:"if_plan,omitempty"`
}

// RemoveSlice is a request to remove the Slice definitions. Its fields are those of [LoadSlice].
type RemoveSlice struct {
	Check  bool
	IfPlan string
}

// SliceChanged is the response to [LoadSlice] and [RemoveSlice]. Its three lists are empty if nothing differs.
type SliceChanged struct {
	// Added, Changed and Removed have items that begin with "file", "operation", "class" or "interface".
	Added   []string `json:"added"`
	Changed []string `json:"changed"`
	Removed []string `json:"removed"`
	// Breaks is true if events that could be converted before may now fail, or be converted differently.
	Breaks   bool     `json:"breaks"`
	Warnings []string `json:"warnings,omitempty"`
	// Applied is true if the changes were made, or if none were needed.
	Applied bool `json:"applied"`
	// Index is the Raft index that the response reflects.
	Index uint64 `json:"index"`
	// Plan identifies the changes.
	Plan string `json:"plan"`
	// Undo is an undo file that brings back the earlier definitions; see [Applied].
	Undo string `json:"undo,omitempty"`
}
