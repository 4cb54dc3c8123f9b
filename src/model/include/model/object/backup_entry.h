/* Entries: the settings in an off-site backup that are not objects of a Kubernetes kind
 * (docs/adr/0196). Each is a line {"type", "name", "value"}.
 *
 * | Type       | Value                                                        |
 * |------------|--------------------------------------------------------------|
 * | credential | The stored credential, which has the hashes of its tokens    |
 * | provider   | The stored object whose key is PROVIDER_PREFIX and the name  |
 * | receiver   | The stored receiver of alerts, with its URL decrypted        |
 * | record     | {}. Its name is what follows MODEL_BACKUP_RESTORED_PREFIX    |
 * | node       | {"metadata": {"labels"}, "spec": {"taints"}}, as in the Node |
 *
 * Backups of version 0.2.0 have no entries. Later ones have at least one node. */
#ifndef SHOAL_MODEL_OBJECT_BACKUP_ENTRY_H
#define SHOAL_MODEL_OBJECT_BACKUP_ENTRY_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/kind.h"

#define MODEL_BACKUP_PREFIX "backups.shoal.dev//"
/* A backup names its cluster by as many digits of the ID as `shoal status` shows. */
#define MODEL_BACKUP_CLUSTER_CHARS 8

#define MODEL_ENTRY_CREDENTIAL "credential"
#define MODEL_ENTRY_PROVIDER   "provider"
#define MODEL_ENTRY_RECEIVER   "receiver"
#define MODEL_ENTRY_RECORD     "record"
#define MODEL_ENTRY_NODE       "node"

/* Key prefix of credential objects, followed by the name. Their body is {"by": "root", "namespace":
 * "", "role": "view", "tokens": [{"ends": wall ms, "hash": hex}], "ttl": seconds}. */
#define ACCESS_PREFIX "accesses.shoal.dev//"
/* Key prefix of the identity provider's settings, and of the records of its revoked users. */
#define PROVIDER_PREFIX "providers.shoal.dev//"
/* Followed by a hash of a cluster's ID and an entry's type and name: that entry has been restored
 * here, or in a cluster from which this one was restored. */
#define MODEL_BACKUP_RESTORED_PREFIX MODEL_BACKUP_PREFIX "restored."
/* Followed by the name of a node that has yet to join. The body is the value of its entry. */
#define MODEL_BACKUP_NODE_PREFIX MODEL_BACKUP_PREFIX "node."
/* A node that joins later than this does not take the labels. */
#define MODEL_BACKUP_NODE_DAYS_MAX 30
/* Exists from a restore from other storage until backups are disabled. */
#define MODEL_BACKUP_EXPECTED_KEY MODEL_BACKUP_PREFIX "expected"

/* Adds the saved labels and taints to `node`, except those that describe its host. Returns true if
 * it has changed the node. Keeps a label or taint that has another value, unless `overwrites`, and
 * appends its name to `kept`. */
bool model_entry_merge_node(json_t *node, const json_t *saved, bool overwrites, struct buf *kept);

/* Returns true if two credentials grant the same permissions. */
bool model_entry_has_same_role(const json_t *credential, const json_t *other);
/* Returns a new array with the tokens of `credential` that `other` has too, or else with those that
 * it lacks. `other` may be NULL. */
json_t *model_entry_select_tokens(const json_t *credential, const json_t *other, bool are_shared);

#endif
