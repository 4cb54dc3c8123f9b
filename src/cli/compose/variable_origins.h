/* Remembers which variables each value of the model was made from (compose/stored_values.h). Values
 * with the same text can have different origins, so a value is identified by its address. Loading
 * therefore shares strings instead of copying them.
 *
 * An origin is an object. "parts" lists the pieces of the value, each with its "text". That of a
 * substitution also has the variable's "name", and lists those that it found "set" and "unset". A
 * value from an `env_file` has that "file". A kept one has the "stored" value instead. */
#ifndef SHOAL_COMPOSE_VARIABLE_ORIGINS_H
#define SHOAL_COMPOSE_VARIABLE_ORIGINS_H

#include "src/cli/compose/source.h"

/* Returns the origin of a value, or NULL. */
json_t *origin_of(const struct compose_source *source, const json_t *value);
/* Takes ownership of `origin`. Does nothing if either is NULL, or if the project was loaded without
 * `awaits_stored`. */
void origin_set(struct compose_source *source, json_t *value, json_t *origin);
/* Returns a new origin for the bare variable `name`. `text` is NULL if it is not set. */
json_t *origin_for_variable(const char *name, const char *text);
/* Gives `rest`, which is `whole` without its first `skipped_bytes`, the origin of that. */
void origin_inherit(struct compose_source *source, const json_t *whole, size_t skipped_bytes,
                    json_t *rest);
/* Returns a new entry for `compose_service.values`, from the origins of `value` and its members.
 * `label` is NULL for a variable. */
json_t *origin_describe(const struct compose_source *source, const json_t *value,
                        const char *label);
/* The same for a single origin, which may be NULL. */
json_t *origin_entry(const json_t *origin, const char *label);

#endif
