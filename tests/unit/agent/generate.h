/* Generates manifests from the schema tables in src/model, with every supported field, values at
 * and just past their limits, unusual strings and empty lists. Most documents start out invalid.
 * generate_repair() removes the rejected fields until the document is accepted. The same seed
 * produces the same documents. */
#ifndef TESTS_LOOP_GENERATE_H
#define TESTS_LOOP_GENERATE_H

#include <jansson.h>

#include "base/prng.h"
#include "model/load.h"

/* Returns a random document, which the caller owns. */
json_t *generate_document(struct prng *prng, enum model_kind kind);
/* Removes the fields that `issues` reports. */
void generate_repair(json_t *document, const struct model_issues *issues);

#endif
