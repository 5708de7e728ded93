package core

import (
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"
)

// shellsFlag is Iggy's way to the same scripts: --generate SHELL.
type shellsFlag string

// IgnoreDefault keeps the hook from running when the flag was not given.
func (shellsFlag) IgnoreDefault() {}

// BeforeReset prints the script and ends parsing.
func (shellsFlag) BeforeReset(ctx *kong.Context, trace *kong.Path, p *Process) error {
	shell := strings.ToLower(fmt.Sprint(ctx.FlagValue(trace.Flag)))
	script := p.CompletionScript(shell)
	if script == "" {
		return fmt.Errorf("unsupported shell %q: choose bash, elvish, fish, powershell or zsh", shell)
	}
	if _, err := io.WriteString(p.Stdout, script); err != nil {
		return err
	}
	return ErrShown
}

// CompleteCommand is what the scripts call: "whippet __complete WORD...", where the last word is the one under the
// cursor, possibly empty.
const CompleteCommand = "__complete"

// CompletionScript is that of a shell, for the name that the program was called by.
func (p *Process) CompletionScript(shell string) string {
	if p.Name == IggyName {
		return strings.ReplaceAll(completionScripts[shell], "whippet", IggyName)
	}
	return completionScripts[shell]
}

// completionScripts holds one script per shell; all of them ask the program itself.
var completionScripts = map[string]string{
	"bash": `# bash completion for whippet
_whippet() {
    local line word
    local -a words=()
    for word in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
        IFS= read word <<<"$word" # without -r, to remove the backslashes of earlier completions
        words+=("$word")
    done
    COMPREPLY=()
    while IFS= read -r line; do
        printf -v word %q "${line%%$'\t'*}" # bash inserts a candidate as it is
        COMPREPLY+=("$word")
    done < <("${COMP_WORDS[0]}" __complete "${words[@]}" 2>/dev/null)
}
complete -o default -F _whippet whippet
`,
	"zsh": `#compdef whippet
_whippet() {
    local -a lines described
    local line name
    lines=("${(@f)$(${words[1]} __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
    for line in $lines; do
        name=${${line%%$'\t'*}//\\/\\\\}
        described+=("${name//:/\\:}:${line#*$'\t'}") # _describe ends a name at an unescaped colon
    done
    if (( ${#described} )); then
        _describe 'whippet' described
    else
        _files
    fi
}
if [[ $funcstack[1] == _whippet ]]; then
    _whippet "$@"
else
    compdef _whippet whippet
fi
`,
	"fish": `# fish completion for whippet
function __whippet_complete
    set -l words (commandline -opc)
    set -l found ($words[1] __complete $words[2..-1] (commandline -ct) 2>/dev/null)
    if test (count $found) -gt 0
        string join \n -- $found
    else
        __fish_complete_path (commandline -ct)
    end
end
complete -c whippet -f -a '(__whippet_complete)'
`,
	"powershell": `# PowerShell completion for whippet
Register-ArgumentCompleter -Native -CommandName whippet -ScriptBlock {
    param($wordToComplete, $commandAst, $cursorPosition)
    $words = @($commandAst.CommandElements | Select-Object -Skip 1 | ForEach-Object {
        if ($_ -is [System.Management.Automation.Language.StringConstantExpressionAst]) { $_.Value } else { $_.ToString() }
    })
    if ($wordToComplete -eq '') { $words += '""' }
    & $commandAst.CommandElements[0].ToString() __complete @words 2>$null | ForEach-Object {
        $name, $help = $_ -split "` + "`t" + `", 2
        if (-not $help) { $help = $name }
        $text = $name
        if ($name -notmatch '^(--)?[A-Za-z][A-Za-z0-9_-]*$') {
            $text = "'" + [System.Management.Automation.Language.CodeGeneration]::EscapeSingleQuotedStringContent($name) + "'"
        }
        [System.Management.Automation.CompletionResult]::new($text, $name, 'ParameterValue', $help)
    }
}
`,
	"elvish": `# elvish completion for whippet
use str
set edit:completion:arg-completer[whippet] = {|@words|
    (external $words[0]) __complete (all $words[1..]) 2>/dev/null | each {|line|
        put (str:split "\t" $line | take 1)
    }
}
`,
}
