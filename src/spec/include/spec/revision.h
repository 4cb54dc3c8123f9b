/*
 * The versions of a workload's pod template, as Kubernetes' clients know them: each is an object
 * that the workload owns. A Deployment's are ReplicaSets, those of other kinds ControllerRevisions
 * (spec_kind_info.revisions). `kubectl rollout history` and `undo` read them.
 */
#ifndef SHOAL_SPEC_REVISION_H
#define SHOAL_SPEC_REVISION_H

#include <jansson.h>

#include "base/buf.h"
#include "spec/kind.h"

#define SPEC_ANNOTATION_REVISION "deployment.kubernetes.io/revision"
#define SPEC_ANNOTATION_APPLIED  "kubectl.kubernetes.io/last-applied-configuration"
#define SPEC_ANNOTATION_CAUSE    "kubernetes.io/change-cause"
/* What its containers run, however a tag moves: "NAME=DIGEST", with spaces between them. */
#define SPEC_ANNOTATION_IMAGES "shoal.dev/images"

/* Of a revision: what became of its rollout; "complete" or "failed", nothing while it goes on. */
#define SPEC_ANNOTATION_ROLLOUT "shoal.dev/rollout"
/* Of a Deployment: "true" brings the last template that worked back after a failed rollout. */
#define SPEC_ANNOTATION_UNDO "shoal.dev/undo-on-failure"
/* Of a Deployment where that happened: the hash of the template that came back, a space, and why.
 */
#define SPEC_ANNOTATION_UNDONE "shoal.dev/undone"

/* The label with the version's hash, of the revision and of its pods. */
const char *spec_revision_label(const struct spec_kind_info *workload);
/* A template's hash in names and labels: 7d4b9c6f5. Returns `text`. */
#define SPEC_REVISION_HASH_BYTES 10
const char *spec_revision_hash(const struct spec_kind_info *workload, uint64_t template_hash,
                               char text[static SPEC_REVISION_HASH_BYTES]);
/* How many characters of a workload's name begin the name of a pod with `more_chars` after it: that
 * is a host name, too (RFC 1123: 63 characters). */
size_t spec_revision_prefix(const char *workload_name, size_t more_chars);
/* What stands behind a revision's name in that of a pod: "-" and five letters. */
#define SPEC_REVISION_POD_CHARS 6
/* Appends the name of a revision: web-7d4b9c6f5. */
void spec_revision_name(const struct spec_kind_info *workload, const char *workload_name,
                        uint64_t template_hash, struct buf *name);
/* Which object shows that version of the workload; false: its kind keeps none. */
bool spec_revision_key(const struct spec_key *workload, uint64_t template_hash,
                       struct spec_key *ret_key);

/* The object under `key` is a version of a workload that owns it: control writes it, and it makes
 * no pods. */
bool spec_is_revision(const char *key, struct bytes canonical);
/* The number of a ReplicaSet or ControllerRevision; 0: it has none. */
long spec_revision_of(const json_t *object);
/* The same of its canonical text. */
long spec_revision_of_body(struct bytes canonical);
/* The pod template that it keeps, as the workload had it; NULL: none. A new reference. */
json_t *spec_revision_template(const json_t *object);
/* The digest of the image that this container runs, in SPEC_ANNOTATION_IMAGES; "" if it is not
 * known. Valid as long as the object, and not ended by a NUL. */
struct bytes spec_revision_image(const json_t *object, const char *container);

#endif
