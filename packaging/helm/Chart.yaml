apiVersion: v2
name: relmq
description: Reliable messages between MySQL and RabbitMQ
version: 0.8.0
appVersion: 0.8.0
