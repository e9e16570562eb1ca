apiVersion: v2
name: web
description: The release that tests/system/import-test imports
version: 1.0.0
