/*
 * Manifests that the tables of src/model allow: every field that a schema offers, values at their
 * limits and just beyond, odd texts, empty lists. Most are wrong somewhere at first;
 * generate_repair takes out what is complained about, until the document is accepted. The same seed
 * makes the same documents.
 */
#ifndef TESTS_LOOP_GENERATE_H
#define TESTS_LOOP_GENERATE_H

#include <jansson.h>

#include "base/prng.h"
#include "model/load.h"

/* Owned by the caller. */
json_t *generate_document(struct prng *prng, enum model_kind kind);
/* Removes what the issues name. */
void generate_repair(json_t *document, const struct model_issues *issues);

#endif
