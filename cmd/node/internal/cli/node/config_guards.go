package node

import (
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
)

// A limit or guard in the environment or the configuration file is obeyed or refused, because ignoring it would let a
// command do more than the user meant. This file covers those that fillFlags leaves out.

// guardedFlag maps a guard to the flag that it restricts. Without that flag there is nothing to restrict, so one file
// can serve both a diff and the apply after it.
var guardedFlag = map[string]string{"only": "prune", "match": "prune", "exit-code": "diff", "detailed-exit-code": "diff"}

// refusedGuards lists, by command, the limits and guards that it takes only from its own command line.
var refusedGuards = map[string][]string{
	"floe policy set": {"durable", "keep", "retry", "receipts", "latest", "key", "max-age"},
	"floe admin":      {"check", "diff", "if-version"},
}

// applyGuards obeys or refuses the guards of a command whose other flags have their values.
func applyGuards(cmd *cobra.Command, std command.Process, file *settingsFile) error {
	flags := cmd.Flags()
	for name, guarded := range guardedFlag {
		guard, restricted := flags.Lookup(name), flags.Lookup(guarded)
		if guard == nil || guard.Changed || restricted == nil || isOff(restricted.Value.String()) {
			continue
		}
		if err := fillGuard(guard, std, file); err != nil {
			return err
		}
	}
	for _, name := range refusedGuards[cmd.CommandPath()] {
		text, from := lookupSetting(name, std, file)
		isSet := !isOff(text) || name == "if-version" && text == "0"
		if isSet && !flags.Changed(name) {
			return command.Usagef("%s: %s does not take --%s from there; remove it, and give the flag to the command",
				from, cmd.CommandPath(), name)
		}
	}
	return checkPreviewSetting(cmd, std, file)
}

// changesWithoutDiff lists the commands that change the cluster, and have no --diff. The value false marks those
// that change it only if they get an argument.
var changesWithoutDiff = map[string]bool{
	"floe create": true, "floe link": true, "floe meid set": true, "floe clusters add": true, "floe token join": true,
	"floe import icestorm": true, "floe import rtmgr": true, "floe join": true, "floe leave": true,
	"floe import bridge": true, "floe remove": true, "floe scale-down": true, "floe recover": true,
	"floe drain": true, "floe disconnect": true, "floe transfer": true,
	"floe routes listeners": false, "floe routes relay": false, "floe routes standby": false,
}

// checkPreviewSetting refuses a command that changes the cluster if the settings request a preview by a flag that it lacks.
func checkPreviewSetting(cmd *cobra.Command, std command.Process, file *settingsFile) (err error) {
	always, listed := changesWithoutDiff[cmd.CommandPath()]
	onlyReads := listed && !always && cmd.Flags().NArg() == 0
	if onlyReads || !listed && cmd.Flags().Lookup("diff") == nil {
		return nil
	}
	for _, name := range []string{"check", "diff"} {
		flag := cmd.Flags().Lookup(name)
		if flag != nil && !isOff(flag.Value.String()) {
			return nil
		}
		if text, from := lookupSetting(name, std, file); flag == nil && !isOff(text) {
			err = command.Usagef("%s: %s has no --%s, and would make the change; remove that setting", from, cmd.CommandPath(), name)
		}
	}
	return err
}

// isOff reports whether a setting is absent or false.
func isOff(text string) bool {
	on, err := strconv.ParseBool(text)
	return text == "" || err == nil && !on
}

// fillGuard is like fillFlag, but keeps the items of an array apart, since a pattern may contain a comma.
func fillGuard(f *pflag.Flag, std command.Process, file *settingsFile) error {
	items, isArray := file.arrays[f.Name]
	if _, inEnv := std.Env(envName(f.Name)); inEnv || !isArray {
		return fillFlag(f, std, file)
	}
	if len(items) == 0 {
		return command.Usagef("%s: an empty list would limit nothing", file.place(f.Name))
	}
	for _, item := range items {
		text, _ := tomlText(item) // checked when the file was parsed
		if err := setFlag(f, text, file.place(f.Name)); err != nil {
			return err
		}
	}
	return nil
}
