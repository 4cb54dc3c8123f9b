# The headers are generated in this directory, so that they can be included as "model/kube/kubernetes.h".
kube_types = custom_target('kube_types',
  input: ['../../../../../proto/kubernetes.schema', '../../../../../proto/shoal.schema'],
  output: ['kubernetes.h', 'shoal.h', 'validation.h', 'tables.c'],
  command: [find_program('../../../../../scripts/generate/types'), '@OUTDIR@', '@INPUT@'],
  depend_files: files('../../../../../scripts/lib/kubernetes_schema.py'))
