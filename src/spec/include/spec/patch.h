/*
 * The three patches that Kubernetes' clients send with PATCH. Pure; the result is an ordinary
 * document that still has to be validated (spec_load_json).
 */
#ifndef SHOAL_SPEC_PATCH_H
#define SHOAL_SPEC_PATCH_H

#include <jansson.h>

#include "base/error.h"
#include "spec/schema.h"

/* Of one JSON patch, as in Kubernetes (apiserver: maxJSONPatchOperations). */
#define SPEC_PATCH_OPERATIONS_MAX 10000
/* What all "copy" operations of one patch may copy together: copies of copies grow without end. */
#define SPEC_PATCH_COPIED_BYTES_MAX ((size_t)3 << 20)

/* All three change `document` in place and return 0, or return -1 with `error`; the document is
 * then half changed and of no more use.
 *
 * JSON patch, RFC 6902: `patch` is a list of operations. ERROR_INVALID: not a patch, or it does not
 * apply; the message names the operation by its index. ERROR_CONFLICT: a "test" failed. */
int spec_patch_json(json_t **document, const json_t *patch, struct error *error);

/* JSON merge patch, RFC 7386: null removes, maps are merged, all else replaces. */
int spec_patch_merge(json_t *document, json_t *patch, struct error *error);

/* Strategic merge patch: as above, but lists with a merge key in `schema` are merged item by item.
 * Understands $patch (replace, delete, merge), $retainKeys, $deleteFromPrimitiveList/NAME and
 * $setElementOrder/NAME (Kubernetes: strategic-merge-patch.md). `schema` NULL: nothing is known of
 * the document, which makes it a merge patch. */
int spec_patch_strategic(json_t *document, json_t *patch, const struct spec_schema_object *schema,
                         struct error *error);

/* Returns -1 with ERROR_LIMIT if `config` has more list items than any valid object. Call it before
 * an apply, which merges first and validates afterward. */
int spec_patch_apply_fits(json_t *config, const struct spec_schema_object *schema,
                          struct error *error);

/* What server-side apply wants to be there: merged as above, but items of lists are told apart by
 * all their keys, and nothing is removed (spec/managed.h does that). Always applies. */
void spec_patch_apply(json_t *document, json_t *config, const struct spec_schema_object *schema);

#endif
