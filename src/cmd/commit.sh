#!/bin/sh
# Prints the commit of the source tree $1, with "-dirty" if tracked files were changed. Prints "unknown" for a tree that
# is neither a clone nor the output of `git archive`.
# shellcheck disable=SC2016 # `git archive` replaces the placeholder (.gitattributes).
archived='$Format:%H$'
tree=$1
in_tree() { git --no-optional-locks --git-dir="$tree/.git" --work-tree="$tree" "$@" 2>/dev/null; }

if commit=$(in_tree rev-parse --verify HEAD); then
    changes=$(in_tree status --porcelain --untracked-files=no)
    printf '%.12s%s\n' "$commit" "${changes:+-dirty}"
elif [ "${archived#?Format}" = "$archived" ]; then
    printf '%.12s\n' "$archived"
else
    echo unknown
fi
