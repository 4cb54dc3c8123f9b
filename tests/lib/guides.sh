# shellcheck shell=bash
# Extracts commands from the documentation. FILE is relative to the repository. Source it after common.sh and expect.sh.

# guide_code FILE TITLE: prints the lines of the code blocks in the section "## TITLE".
guide_code() {
    awk -v title="## $2" '/^## / { here = $0 == title } here && /^```/ { code = !code; next } here && code' "$SHOAL_ROOT/$1"
}

# guide_session FILE TITLE: prints the commands that follow a "$ " prompt in that section.
guide_session() { guide_code "$1" "$2" | sed -n 's/^\$ //p' | grep . || fail "$1 has no commands under '$2'"; }

# guide_command FILE START [PLACEHOLDER=VALUE]...: prints the first command that begins with START, without its comment,
# and with the placeholders replaced. Code blocks take precedence over `inline code`.
guide_command() {
    local command pair
    command=$(start=$2 awk '
        function matches(text) { return index(text, ENVIRON["start"]) == 1 }
        /^ *```/ { code = !code; next }
        code { sub(/^ *(\$ )?/, ""); sub(/ +# .*/, ""); if (block == "" && matches($0)) block = $0; next }
        { for (i = 2; i < split($0, parts, "`"); i += 2) if (inline == "" && matches(parts[i])) inline = parts[i] }
        END { print block != "" ? block : inline }' "$SHOAL_ROOT/$1")
    [[ -n $command ]] || fail "$1 has no command that begins with '$2'"
    for pair in "${@:3}"; do
        [[ $command == *"${pair%%=*}"* ]] || fail "'$command' in $1 does not contain '${pair%%=*}'"
        command=${command//"${pair%%=*}"/"${pair#*=}"}
    done
    printf '%s\n' "$command"
}
