# A site of three nodes with two drives each. Build the image of ../container, put it into your registry, and name it below. Set the
# storage class of the drives in mucura.yaml. Then:
#   kubectl create secret generic mucura-root --from-literal=MUCURA_ACCESS_KEY=root --from-literal=MUCURA_SECRET_KEY="$(openssl rand -hex 20)"
#   kubectl apply --kustomize deploy/kubernetes
#   kubectl exec mucura-0 -- mucura-node found lyon
# The last command creates the site, and the other nodes then join it. This is not automatic, because a node that has lost
# its volumes would create a second, empty site.
#
# For HTTPS and the console, first create this Secret, put your names into public.yaml, and add that file to the resources:
#   kubectl create secret tls mucura-tls --cert=https.pem --key=https.key
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - mucura.yaml
images:
  - name: mucura
    newName: registry.example.org/mucura
    newTag: latest
