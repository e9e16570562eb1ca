using System.Net;
using System.Xml.Linq;
using Amazon.Runtime;
using Amazon.Runtime.Internal;
using Amazon.S3;

namespace Trireme.Cluster.Snapshots;

/// <summary>Amazon's client, restricted to the requests that every S3-compatible service understands.</summary>
internal sealed class S3Client(S3Address address, S3Credentials credentials, HttpMessageHandler handler)
    : AmazonS3Client(KeyOf(credentials), ConfigOf(address, handler))
{
    // A damaged ~/.aws/config would otherwise stop every snapshot.
    static S3Client() => Amazon.AWSConfigs.AWSProfilesLocation = "/dev/null/credentials";

    protected override void CustomizeRuntimePipeline(RuntimePipeline pipeline)
    {
        base.CustomizeRuntimePipeline(pipeline);
        pipeline.AddHandlerBefore<Signer>(new QueryFixes());
    }

    private static AWSCredentials KeyOf(S3Credentials key) =>
        string.IsNullOrEmpty(key.Token)
            ? new BasicAWSCredentials(key.KeyId, key.Secret)
            : new SessionAWSCredentials(key.KeyId, key.Secret, key.Token);

    // What is left unset would come from ~/.aws, the environment or the instance metadata service.
    private static AmazonS3Config ConfigOf(S3Address target, HttpMessageHandler transport) =>
        new()
        {
            ServiceURL = target.Endpoint.AbsoluteUri.TrimEnd('/'),
            AuthenticationRegion = target.Region,
            DefaultConfigurationMode = DefaultConfigurationMode.Standard,
            ForcePathStyle = !target.IsVirtualHosted,
            UseDualstackEndpoint = false,
            UseFIPSEndpoint = false,
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            RetryMode = RequestRetryMode.Standard,
            MaxErrorRetry = 0,
            HttpClientFactory = new Connections(transport),
        };

    private sealed class QueryFixes : PipelineHandler
    {
        public override Task<T> InvokeAsync<T>(IExecutionContext executionContext)
        {
            // Amazon ignores this parameter, and some other services reject it.
            var request = executionContext.RequestContext.Request;
            request.SubResources.Remove("x-id");

            // The SDK escapes only parameters, and other services' IDs can contain a plus sign.
            foreach (var name in (string[])["uploadId", "versionId"])
            {
                if (request.SubResources.Remove(name, out var id))
                {
                    request.Parameters[name] = id;
                    request.UseQueryString = true;
                }
            }

            return base.InvokeAsync<T>(executionContext);
        }
    }

    private sealed class Connections(HttpMessageHandler transport) : HttpClientFactory
    {
        public override HttpClient CreateHttpClient(IClientConfig clientConfig) =>
            new(new BufferedAnswers(transport), disposeHandler: false) { Timeout = Timeout.InfiniteTimeSpan };

        public override bool UseSDKHttpClientCaching(IClientConfig clientConfig) => false;

        public override bool DisposeHttpClientsAfterUse(IClientConfig clientConfig) => false;
    }

    /// <summary>Bounds the size of all answers but downloads, and keeps their parser from blocking a thread.</summary>
    private sealed class BufferedAnswers(HttpMessageHandler inner) : DelegatingHandler(inner)
    {
        private const int MaxAnswerBytes = 16 << 20;

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var isDownload =
                request.Method == HttpMethod.Get && request.RequestUri!.Query.Split('=')[0] is "" or "?versionId";
            var response = await base.SendAsync(request, cancellationToken);
            try
            {
                if (isDownload && response.IsSuccessStatusCode)
                {
                    // The SDK takes it for an MD5 hash, which it need not be. Our files are authenticated anyway.
                    response.Headers.Remove("ETag");
                }
                else
                {
                    await response.Content.LoadIntoBufferAsync(MaxAnswerBytes, cancellationToken);
                }

                // An empty or failed result must not pass for an empty list or a finished upload.
                var hasResult = request.Method == HttpMethod.Post || (request.Method == HttpMethod.Get && !isDownload);
                if (hasResult && response.IsSuccessStatusCode)
                {
                    var result = XElement.Parse((await response.Content.ReadAsStringAsync(cancellationToken)).Trim());
                    response.StatusCode =
                        result.Name.LocalName == "Error" ? HttpStatusCode.BadRequest : response.StatusCode;
                }

                return response;
            }
            catch
            {
                response.Dispose();
                throw;
            }
        }
    }
}
