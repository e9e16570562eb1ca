apiVersion: v2
name: web
description: The release that eng/import-test imports
version: 1.0.0
