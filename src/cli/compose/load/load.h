/* The loader, which turns Compose files into the project model. The reference for its behavior is
 * github.com/compose-spec/compose-go.
 *
 * Functions that return JSON return a new reference, or NULL after reporting an error. */
#ifndef SHOAL_COMPOSE_LOAD_H
#define SHOAL_COMPOSE_LOAD_H

#include "src/cli/compose/spec/spec.h"

/* The characters in the name of a service or resource. They are also those of a ConfigMap key. */
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
/* The key under which a config or secret has the value of its `environment` variable. */
#define RESOURCE_VALUE "#value"

/* The directory and variables of a project, or of a project that it includes. */
struct scope {
    struct compose_source *source;
    const char *directory;
    json_t *variables; /* From .env files. The environment takes precedence. */
    bool is_isolated;  /* The environment does not count. */
};

/* ---- interpolation.c */

/* Returns the variable's value, or NULL if it is not set. */
const char *scope_variable(const struct scope *scope, const char *name);
/* Replaces the variables in `text`. `fallback` has variables of lower precedence, or is NULL. */
json_t *scope_interpolate(const struct scope *scope, const json_t *fallback, const char *text,
                          const struct model_path *path);

/* ---- dotenv.c */

/* Adds the variables of a file to `variables`. A raw file has no quotes and no interpolation.
 * Errors are reported at `path`. */
void dotenv_read(const struct scope *scope, const char *file, bool is_raw,
                 const struct model_path *path, json_t *variables);

/* ---- scalars.c */

/* Converts a value to one of the types from SPEC_TEXT to SPEC_COUNT. */
json_t *scalar_convert(struct compose_source *source, enum spec_type type, json_t *value,
                       const struct model_path *path);
/* Parses a duration such as "1m30s". */
bool scalar_duration(const char *text, int64_t *ret_duration_ns);

/* ---- short_syntax.c */

spec_expander expand_command, expand_dependency, expand_device, expand_port, expand_volume;
bool is_ip_address(const char *text);

/* ---- canonical.c */

/* Checks the syntax of a map with `fields`, and returns it in long syntax with converted scalars.
 * The result keeps null values, which mean "no change" in an override. */
json_t *canonical_map(struct compose_source *source, const struct spec_field *fields, json_t *value,
                      const struct model_path *path);

/* ---- override_merging.c */

spec_identifier identify_config, identify_path, identify_port, identify_route, identify_secret,
    identify_subnet, identify_target, identify_text, identify_whole;
/* Merges `override` into `base`. Both are canonical maps with `fields`, and share values
 * afterward. */
void merge_maps(const struct spec_field *fields, json_t *base, json_t *override);
/* Removes the list items that later items replace. */
void merge_deduplicate(json_t *model);

/* ---- paths.c */

/* Returns `path` without empty, "." and ".." components. */
json_t *path_simplify(const char *path);
/* Returns an absolute path as it is, and resolves any other against `directory` or "~". */
json_t *path_absolute(struct compose_source *source, const char *directory, const char *path);
json_t *path_parent(const char *path);
/* Returns true if `path` is `directory` or below it. */
bool path_is_within(const char *path, const char *directory);
/* Returns true if a build context is a URL or another service instead of a directory. */
bool path_is_remote(const char *context);
bool is_regular_file(const char *path);
void paths_resolve_service(const struct scope *scope, json_t *service);
void paths_resolve_project(const struct scope *scope, json_t *model);

/* ---- include_and_extends.c */

/* Reads and merges a list of files, with everything that they include and extend. */
json_t *load_files(const struct scope *scope, const json_t *names);

/* ---- defaults_profiles_env_files.c */

/* Adds the defaults and values that depend on the scope in which a service was defined. */
void normalize_scope(const struct scope *scope, json_t *model);
/* Turns the merged files into the model. `profiles` lists the active ones. */
void normalize_project(const struct scope *scope, const json_t *profiles, json_t *model);

/* ---- consistency_checks.c */

/* Checks what a single file may leave to another: required fields, null values and duplicates. */
void check_merged(struct compose_source *source, json_t *model);
/* Checks the references between services and resources. `disabled` has the inactive services. */
void check_consistency(struct compose_source *source, json_t *model, const json_t *disabled);
/* Returns a map from the names of the services to their positions, in which each service follows
 * its dependencies. */
json_t *check_order(struct compose_source *source, json_t *services);
/* Returns the number of containers of a service. */
int64_t replicas_of(const json_t *service);

/* ---- files_and_project_name.c */

/* Finds and loads the project's files, and sets its name, directory and model. */
void discover_project(struct compose_project *project, const struct compose_options *options);

#endif
