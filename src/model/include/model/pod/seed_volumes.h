/* The pod annotation that lists, separated by commas, the volumes that start with the image's files
 * at their mount path, like Docker's volumes (docs/adr/0092). */
#ifndef SHOAL_MODEL_POD_SEED_VOLUMES_H
#define SHOAL_MODEL_POD_SEED_VOLUMES_H

#define MODEL_ANNOTATION_SEED_VOLUMES "shoal.dev/seed-volumes"

/* A pod annotation with a JSON object. Each key is a path at which the first container mounts a
 * PVC. Its value names the ConfigMap or Secret volume whose files are copied there, or is "" if
 * there are none (docs/adr/0224). */
#define MODEL_ANNOTATION_COPY_FILES "shoal.dev/copy-files"
/* For the same paths, "file" if the mount is a single file, or "directory". An entry also allows
 * the target to be an emptyDir. */
#define MODEL_ANNOTATION_COPY_TARGETS "shoal.dev/copy-targets"
/* For the same paths, {"id", "source", "epoch", "paths"}: these paths below the mount lose the
 * service's version. That happens once for each ID, and only while the files come from that Secret
 * or image, and the PVC has that `status.shoal.epoch`, which a restore raises. Its default is 0. */
#define MODEL_ANNOTATION_OVERWRITE_FILES "shoal.dev/overwrite-files"
/* Marks a PVC that takes the place of a bind mount. */
#define MODEL_ANNOTATION_COMPOSE_BIND "shoal.dev/compose-bind"

/* Returns true if the annotation's value lists `volume`. `list` may be NULL. */
bool model_seed_volumes_has(const char *list, const char *volume);

#endif
