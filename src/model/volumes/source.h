/* Validates and decodes the source of a volume, whatever its type. */
#ifndef SHOAL_MODEL_VOLUMES_SOURCE_H
#define SHOAL_MODEL_VOLUMES_SOURCE_H

#include "model/pod/volume_type.h"
#include "src/model/schema/tables.h"

/* Checks the mountOptions of a PersistentVolume of a remote type. */
void model_check_mount_options(struct model_checker *checker, const struct model_volume_type *type,
                               const json_t *list, const struct model_path *path);
/* Decodes a Volume. The strings that its type does not set are "". Returns false if it is corrupt.
 */
bool model_decode_volume(struct model_arena *arena, const struct kube_volume *source,
                         struct model_volume *ret_volume);

bool model_csi_is_source(const char *driver);
bool model_csi_is_external(const char *driver);
void model_decode_source(struct model_arena *arena, const struct kube_volume *source,
                         struct model_volume *volume);
void model_decode_csi(struct model_arena *arena, const struct kube_volume *source,
                      struct model_volume *volume);

/* Defined in nfs_options.c. */
const char *model_nfs_option_problem(const char *option);

#endif
