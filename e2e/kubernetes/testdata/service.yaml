apiVersion: v1
kind: Service
metadata:
  name: web
  annotations: {}
spec:
  type: LoadBalancer
  externalTrafficPolicy: POLICY
  selector: {app: web}
  ports:
    - {name: http, port: 80, nodePort: 30080}
