x-muster:
  failover: true
  web: { domain: shop.example.com }
