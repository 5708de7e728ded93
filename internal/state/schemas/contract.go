package schemas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A schema's metadata and rule set are its data contract. The registry stores and compares them, and clients execute the rules.

// versionProperty is a property of the metadata that the registry keeps equal to the version's number.
const versionProperty = "confluent:version"

// ruleLists are the members of a rule set that list rules.
var ruleLists = []string{"migrationRules", "domainRules", "encodingRules"}

// contract is equal for contracts that differ only in spelling.
type contract struct {
	metadata, ruleSet Object
	version           string // the versionProperty, which metadata lacks
}

func contractOf(d *Definition) (c contract) {
	metadata := standardMetadata(d.Metadata.members())
	properties := objectIn(metadata["properties"])
	c.version = textIn(properties[versionProperty])
	delete(properties, versionProperty)
	c.metadata = pruned(metadata)
	c.ruleSet = pruned(standardRuleSet(d.RuleSet.members()))
	return c
}

// describes reports whether a request with this contract can mean a version. Either of them may lack the versionProperty.
func (c contract) describes(v Version) bool {
	version := cmp.Or(v.contract.version, strconv.Itoa(int(v.Number)))
	return c.metadata == v.contract.metadata && c.ruleSet == v.contract.ruleSet && (c.version == "" || c.version == version)
}

// standardMetadata rewrites metadata as Confluent's Java classes do, through which most requests pass.
func standardMetadata(metadata map[string]any) map[string]any {
	tags := objectIn(metadata["tags"])
	for path := range tags {
		sortSet(tags, path)
	}
	quoteValues(objectIn(metadata["properties"]))
	sortSet(metadata, "sensitive")
	return metadata
}

// standardRuleSet is like standardMetadata. It fills in the defaults of rules, which not every client knows.
func standardRuleSet(set map[string]any) map[string]any {
	for _, rule := range rulesOf(set) {
		rule["kind"] = cmp.Or(textIn(rule["kind"]), "TRANSFORM")
		rule["mode"] = cmp.Or(textIn(rule["mode"]), "WRITEREAD")
		if rule["disabled"] == nil {
			rule["disabled"] = false
		}
		sortSet(rule, "tags")
		quoteValues(objectIn(rule["params"]))
	}
	return set
}

func rulesOf(set map[string]any) (rules []map[string]any) {
	for _, list := range ruleLists {
		for _, item := range listIn(set[list]) {
			if rule := objectIn(item); rule != nil {
				rules = append(rules, rule)
			}
		}
	}
	return rules
}

// sortSet sorts a member that is a list of strings, and removes its duplicates.
func sortSet(object map[string]any, name string) {
	items := listIn(object[name])
	if len(items) == 0 || slices.ContainsFunc(items, func(item any) bool { return textIn(item) == "" }) {
		return
	}
	slices.SortFunc(items, func(a, b any) int { return strings.Compare(textIn(a), textIn(b)) })
	object[name] = slices.Compact(items)
}

// quoteValues turns numbers and booleans into strings.
func quoteValues(object map[string]any) {
	for name, value := range object {
		switch value.(type) {
		case json.Number, bool:
			object[name] = fmt.Sprint(value)
		}
	}
}

// inherit completes the contract of a request. What it omits comes from the latest version, if there is one.
func inherit(given Definition, latest *Schema, config Contracts) (metadata, ruleSet Object) {
	metadata = given.Metadata
	ruleSet = given.RuleSet
	if latest != nil {
		metadata = cmp.Or(metadata, withVersion(latest.Metadata, ""))
		ruleSet = cmp.Or(ruleSet, latest.RuleSet)
	}
	metadata = pruned(standardMetadata(merge(config.DefaultMetadata, metadata, config.OverrideMetadata)))
	ruleSet = pruned(standardRuleSet(merge(config.DefaultRuleSet, ruleSet, config.OverrideRuleSet)))
	return cmp.Or(metadata, given.Metadata.emptied()), cmp.Or(ruleSet, given.RuleSet.emptied())
}

// checkRules refuses rules that no client would execute.
func checkRules(set Object) error {
	members := standardRuleSet(set.members())
	taken := map[string]bool{"": true}
	for _, list := range ruleLists {
		modes := []string{"WRITE", "READ", "WRITEREAD"}
		if list == "migrationRules" {
			modes = []string{"UPGRADE", "DOWNGRADE", "UPDOWN"}
		}
		for _, item := range listIn(members[list]) {
			rule := objectIn(item)
			name := textIn(rule["name"])
			if taken[name] || textIn(rule["type"]) == "" || !slices.Contains(modes, textIn(rule["mode"])) {
				return Errorf(InvalidRuleSet, "invalid rule %.80q: each of the %s needs a name of its own, a type, and one of the modes %v",
					name, list, modes)
			}
			taken[name] = true
		}
	}
	return checkRuleForms(set)
}

// checkRuleForms refuses rules that clients could not decode. Later versions would inherit them.
func checkRuleForms(set Object) error {
	members := standardRuleSet(set.members())
	kinds := []string{"TRANSFORM", "CONDITION"}
	modes := []string{"WRITE", "READ", "WRITEREAD", "UPGRADE", "DOWNGRADE", "UPDOWN"}
	for _, list := range ruleLists {
		if members[list] != nil && listIn(members[list]) == nil {
			return Errorf(InvalidRuleSet, "%s must be a list", list)
		}
		for _, item := range listIn(members[list]) {
			rule := objectIn(item)
			name := textIn(rule["name"])
			if !slices.Contains(kinds, textIn(rule["kind"])) || !slices.Contains(modes, textIn(rule["mode"])) {
				return Errorf(InvalidRuleSet, "invalid rule %.80q: it needs one of the kinds %v, and one of the modes %v", name, kinds, modes)
			}
			if !isTextList(rule["tags"]) || !isObjectOf(rule["params"], isText) {
				return Errorf(InvalidRuleSet, "invalid rule %.80q: its tags must be a list of strings, and its params an object of strings", name)
			}
		}
	}
	return nil
}

// checkMetadata refuses metadata that clients could not decode. Later versions would inherit it.
func checkMetadata(metadata Object) error {
	members := standardMetadata(metadata.members())
	if isObjectOf(members["tags"], isTextList) && isObjectOf(members["properties"], isText) && isTextList(members["sensitive"]) {
		return nil
	}
	return Errorf(InvalidSchema, "invalid metadata: tags must be an object of lists of strings, properties an object of strings, "+
		"and sensitive a list of strings")
}

// withVersion sets the versionProperty, or removes it for an empty version.
func withVersion(metadata Object, version string) Object {
	members := merge(metadata, Object(encode(map[string]any{"properties": map[string]string{versionProperty: version}})))
	if version == "" {
		delete(objectIn(members["properties"]), versionProperty)
	}
	return pruned(members)
}

// HasRule reports whether the rule set has a rule of a type.
func (d *Definition) HasRule(kind string) bool {
	return slices.ContainsFunc(rulesOf(d.RuleSet.members()), func(rule map[string]any) bool { return textIn(rule["type"]) == kind })
}

// properties returns the properties of the metadata.
func (d *Definition) properties() map[string]any {
	return objectIn(standardMetadata(d.Metadata.members())["properties"])
}

func (d *Definition) hasProperties(wanted map[string]string) bool {
	properties := d.properties()
	for name, value := range wanted {
		if properties[name] != value {
			return false
		}
	}
	return true
}
