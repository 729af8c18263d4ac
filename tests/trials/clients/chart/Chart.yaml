apiVersion: v2
name: shop
description: One object of every usual kind
version: 1.0.0
kubeVersion: ">= 1.37.0"
