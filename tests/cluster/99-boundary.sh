# shellcheck shell=bash
# No object at the boundaries of the schema crashes or stalls an agent. tests/nightly/boundary is the full form.
source "$SHOAL_ROOT/tests/lib/boundary.sh"

case_no_field_at_its_boundary_crashes_or_stalls_an_agent() {
    discard_cluster
    boundary_test short
}
