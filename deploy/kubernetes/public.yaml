# Makes S3 and the console public. It needs the Secret mucura-tls, and DNS names that lead to the two Services.
# TLS ends at the nodes, so no Ingress limits the size or the duration of requests.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mucura-settings
# Any key of docs/reference/configuration.md can be set here.
data:
  MUCURA_S3_URL: https://s3.lyon.example.org
  MUCURA_CONSOLE_URL: https://console.lyon.example.org
  MUCURA_METADATA_ENGINE: redb
---
apiVersion: v1
kind: Service
metadata:
  name: mucura-s3
spec:
  type: LoadBalancer
  # The nodes then see the addresses of clients.
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: mucura
  ports:
    - {name: https, port: 443, targetPort: s3}
---
apiVersion: v1
kind: Service
metadata:
  name: mucura-console
spec:
  type: LoadBalancer
  # The nodes then see the addresses of clients.
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: mucura
  ports:
    - {name: https, port: 443, targetPort: console}
