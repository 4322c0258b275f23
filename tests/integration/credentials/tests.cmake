foreach(name tokens token_updates bearer gateway http_versions files fallbacks cleartext required_tls verdict)
  relmq_python_test(integration.credentials_${name} test_${name} SERVERS)
endforeach()
relmq_label(needs:nginx integration.credentials_gateway integration.credentials_http_versions)
