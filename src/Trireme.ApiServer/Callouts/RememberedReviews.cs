using System.Collections.Concurrent;
using System.Security.Cryptography;
using Trireme.Api.Documents;

namespace Trireme.ApiServer.Callouts;

/// <summary>What a webhook has answered, by all that it was asked: no answer serves another user, token or question. Bounded and thread-safe.</summary>
internal sealed class RememberedReviews
{
    private const int MaxAnswers = 8192;

    // An answer may repeat its question, whose size a client chooses.
    private const int MaxQuestionBytes = 10_000;

    private readonly ConcurrentDictionary<string, (ApiObject Status, long At, TimeSpan For)> _answers = new(StringComparer.Ordinal);

    // Questions hold tokens: what is kept is a hash that is of no use outside of this process.
    private readonly byte[] _secret = RandomNumberGenerator.GetBytes(32);

    /// <summary>The status that still holds, which nobody may change; null for none.</summary>
    public ApiObject? Find(byte[] question, TimeProvider time) =>
        _answers.TryGetValue(KeyOf(question), out var answer) && time.GetElapsedTime(answer.At) < answer.For ? answer.Status : null;

    public void Add(byte[] question, ApiObject status, TimeSpan life, TimeProvider time)
    {
        if (life <= TimeSpan.Zero || question.Length > MaxQuestionBytes)
        {
            return;
        }

        if (_answers.Count >= MaxAnswers)
        {
            // Those that end first go, so that a flood of refusals does not take the longer lives of permissions with it.
            foreach (var (key, _) in _answers.ToArray().OrderBy(a => a.Value.For - time.GetElapsedTime(a.Value.At)).Take(MaxAnswers / 4))
            {
                _answers.TryRemove(key, out _);
            }
        }

        _answers[KeyOf(question)] = (status, time.GetTimestamp(), life);
    }

    private string KeyOf(byte[] question) => Convert.ToBase64String(HMACSHA256.HashData(_secret, question));
}
