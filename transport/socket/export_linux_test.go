package socket

// IsSilent exposes the rule that [Conn.Silent] applies to the kernel's TCP state.
var IsSilent = isSilent
