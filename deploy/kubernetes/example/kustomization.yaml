# What is yours: namespace, image, configuration and secrets. Copy this folder and change it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: outrider
resources:
  - namespace.yaml
  - ../base
images:
  - {name: outrider, newName: registry.example.com/outrider, newTag: "0.7.0"}
# A changed configuration has another name, so the pods are replaced.
configMapGenerator:
  - name: outrider
    files: [outrider.yaml]
# A changed secret keeps its name and reaches the running pods within about a minute. Put the real
# files here by your secret manager, never into version control.
secretGenerator:
  - name: outrider
    files: [relay_password=secrets/relay_password]
    options: {disableNameSuffixHash: true}
