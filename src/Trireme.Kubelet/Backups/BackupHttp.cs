using System.Globalization;
using Microsoft.AspNetCore.Http;

namespace Trireme.Kubelet.Backups;

/// <summary>The parameters and the one-line answers of <c>/backup/</c>.</summary>
internal static class BackupHttp
{
    public static string[] Pods(this HttpContext http) => [.. http.Request.Query["pod"].OfType<string>()];

    public static long Number(this HttpContext http, string name) =>
        long.TryParse(http.Request.Query[name], CultureInfo.InvariantCulture, out var number) ? number : 0;

    public static Task AnswerAsync(this HttpContext http, string text) =>
        http.Response.WriteAsync(text + "\n", http.RequestAborted);

    public static Task FailAsync(this HttpContext http, int status, string message)
    {
        if (http.Response.HasStarted)
        {
            http.Abort();
            return Task.CompletedTask;
        }

        http.Response.StatusCode = status;
        return http.AnswerAsync(message);
    }
}
