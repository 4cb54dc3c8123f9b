/* Extended attributes of a tree, with the guarantees of dirtree.h. */
#ifndef SHOAL_DIRTREE_ATTRIBUTE_H
#define SHOAL_DIRTREE_ATTRIBUTE_H

/* Durably copies the extended attribute `from`, of up to 64 bytes, to `to` on each directory below
 * `dir_fd` that has it. Returns 0, or -1 with errno. */
int dirtree_alias_attribute(int dir_fd, const char *from, const char *to);

#endif
